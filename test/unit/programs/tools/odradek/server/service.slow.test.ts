import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { CertificateAuthority } from '../../../../../support/security/certificate-authority.ts';
import { HostFolder } from '../../../../../support/commands/host-folder.ts';
import { listenForNotifications } from '../../../../../support/commands/notify-listener.ts';

/* What systemd gets from the commands of the unit: datagrams, lines and exit codes. */

const DAY_MS = 86_400_000;
const FORMAT = 'odradek storage format -t b2RyYWRlay10ZXN0LWNsdQ -c server.properties';
const SERVER = 'odradek server start server.properties';
const HOST = 'odradek host start --no-format -c server.properties --brokers 2';

/** Runs a command as a unit does. A file stands for the journal. */
async function service(folder: HostFolder, command: string) {
  const address = join(folder.path, 'notify');
  const messages = await listenForNotifications(address);
  writeFileSync(join(folder.path, 'journal'), '');
  const nodes = folder.start(
    `env NOTIFY_SOCKET=${address} JOURNAL_STREAM=$(stat -c %d:%i journal) ${command} >>journal 2>&1`,
  );
  const journal = (): string => readFileSync(join(folder.path, 'journal'), 'utf8');
  return { nodes, messages, journal };
}

describe.runIf(process.platform === 'linux').each([
  { command: SERVER, serving: 'serving', prefix: '' },
  { command: HOST, serving: 'brokers 1, 2: serving', prefix: '1 | ' },
])('$command as a service', ({ command, serving, prefix }) => {
  test('reports its start and its end, and logs with priorities', async () => {
    const folder = await HostFolder.create({ 'no.such.setting': '1' });
    await folder.run(`${FORMAT} --standalone`);
    const { nodes, messages, journal } = await service(folder, command);
    await expect.poll(() => messages).toContain(`READY=1\nSTATUS=${serving}`);
    expect(messages[0]).toMatch(/^STATUS=.*\nEXTEND_TIMEOUT_USEC=/);
    await nodes.stop();
    await expect.poll(() => messages.at(-1)).toBe('STATUS=stopped');
    expect(journal()).toContain(`<6>${prefix}started nodeId=1 `);
    expect(journal()).toMatch(/^<4>.*no\.such\.setting/m);
  });

  test('is ready without the other voters, and keeps an explicit format', async () => {
    const folder = await HostFolder.create();
    const absent = await HostFolder.create();
    folder.configure({ 'controller.quorum.voters': `1@${folder.controller},9@${absent.controller}` });
    await folder.run(FORMAT);
    const { messages, journal } = await service(folder, `${command} --log-format json`);
    await expect
      .poll(() => messages.at(-1))
      .toMatch(/^READY=1\nSTATUS=.*waiting: no quorum: cannot reach controller 9/);
    expect(journal()).not.toMatch(/^[^{]/m);
  });

  test('exits with 78 for a wrong configuration, and with 1 outside of such a unit', async () => {
    const folder = await HostFolder.create({ 'log.retention.hour': '1', 'num.partitions': 'x' });
    const { nodes, messages, journal } = await service(folder, command);
    expect((await nodes.result).exitCode).toBe(78);
    await expect.poll(() => messages.join()).toMatch(/^STATUS=.*log\.retention\.hour/);
    expect(journal()).toMatch(/^(<3>.*\n){3}$/);
    expect(await folder.refusal(command)).not.toMatch(/<3>|systemctl/);
  });

  test.each([
    { validity: { notAfter: new Date(Date.now() - DAY_MS / 2) }, reason: /has expired/, exitCode: 78 },
    { validity: { notBefore: new Date(Date.now() + DAY_MS) }, reason: /is not valid before/, exitCode: 1 },
  ])('exits with $exitCode for a certificate that $reason', async ({ validity, reason, exitCode }) => {
    const folder = await HostFolder.create({
      'listener.security.protocol.map': 'PLAINTEXT:SSL,CONTROLLER:PLAINTEXT',
      'ssl.keystore.type': 'PEM',
      'ssl.keystore.location': 'node.pem',
    });
    const { privateKey, certificate } = new CertificateAuthority().issue({
      subject: [['CN', 'node']],
      ...validity,
    });
    writeFileSync(join(folder.path, 'node.pem'), privateKey + certificate);
    await folder.run(`${FORMAT} --standalone`);
    const { nodes, messages, journal } = await service(folder, command);
    expect((await nodes.result).exitCode).toBe(exitCode);
    await expect.poll(() => messages.at(-1)).toMatch(reason);
    expect(messages.join()).not.toContain('READY');
    expect(
      journal()
        .match(/^<3>.*/gm)!
        .join(),
    ).toMatch(reason);
  });
});
