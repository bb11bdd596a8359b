import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { startTarget, temporaryFolder } from '../../../support/processes/broker-target.ts';
import { runCommand } from '../../../support/processes/run-command.ts';

test("the logs of a node and of a client outlast the test's folders", async () => {
  const folder = temporaryFolder('step-logs');
  vi.stubEnv('TEST_LOGS', folder.path);
  onTestFinished(() => {
    vi.unstubAllEnvs();
    folder.remove();
  });
  const { broker, dispose } = await startTarget('logged');
  onTestFinished(dispose);
  await broker.stop();
  const written = readFileSync(broker.logFile, 'utf8');
  await dispose();
  await runCommand('sh', ['-c', 'echo $((6 * 7)) >&2']);
  const logs = readdirSync(folder.path).map(name => readFileSync(join(folder.path, name), 'utf8'));
  expect(written).not.toBe('');
  expect(logs).toContain(written);
  expect(readFileSync(join(folder.path, 'clients.log'), 'utf8')).toContain('\n42\n');
});
