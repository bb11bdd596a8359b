import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { HostFolder } from '../../../../../support/commands/host-folder.ts';
import { projectRoot } from '../../../../../support/checkout/project.ts';
import { runTool } from '../../../../../support/commands/tool-runner.ts';

/* What happens to the brokers of `odradek host start` while an operator works with them. */

const HOST = 'odradek host start -c server.properties --brokers 2';
const textOf = (path: string): string => readFileSync(join(projectRoot, path), 'utf8');

describe('odradek host', () => {
  test('logs JSON, passes options on, and is seen by host status and ended by host stop', async () => {
    const folder = await HostFolder.create();
    const options = '-c server.properties --override log.dirs=other/node';
    const host = await folder.start(`odradek host start ${options} --brokers 2 --log-level debug`).started(2);
    expect([folder.has('other/node-2'), folder.has('data')]).toEqual([true, false]);
    expect(JSON.parse((await folder.run(`odradek host status ${options} --json`)).stdout)).toMatchObject({
      pid: host.child.pid,
      brokers: [
        { id: 1, pid: folder.pidOf('other/node'), state: 'in sync' },
        { id: 2, pid: folder.pidOf('other/node-2'), state: 'in sync' },
      ],
    });
    expect(await folder.refusal(`odradek host start ${options}`)).toContain(`process ${host.child.pid}`);

    await folder.run(`odradek host stop ${options}`);
    expect(folder.has('other/node/.kafka_cleanshutdown')).toBe(true);
    expect((await host.result).exitCode).toBe(0);
    const lines = host.output
      .trimEnd()
      .split('\n')
      .map(line => JSON.parse(line) as Record<string, unknown>);
    for (const line of lines)
      expect(Object.keys(line)).toEqual(expect.arrayContaining(['level', 'time', 'msg']));
    expect(lines).toContainEqual(expect.objectContaining({ node: 2, msg: 'started' }));
    expect(lines).toContainEqual(expect.objectContaining({ level: 'debug' }));
    const status = await folder.run(`odradek host status ${options}`, [1]);
    expect(status).toMatchObject({ exitCode: 1, stdout: expect.stringMatching(/^2 .*not running/m) });
  });

  test('stops its brokers cleanly when it is killed', async () => {
    const folder = await HostFolder.create();
    const host = await folder.start(HOST).started(2);
    const directories = ['data/node-1', 'data/node-1-2'];
    const pids = directories.map(directory => folder.pidOf(directory));
    const running = () => directories.filter(directory => folder.has(`${directory}/.lock`));
    host.child.kill('SIGKILL');
    try {
      await expect.poll(running).toEqual([]);
    } finally {
      for (const directory of running()) process.kill(pids[directories.indexOf(directory)]!, 'SIGKILL');
    }
    expect(directories.map(directory => folder.has(`${directory}/.kafka_cleanshutdown`))).toEqual([
      true,
      true,
    ]);
  });

  test('names a broker that runs without it, which host restart leaves alone and host stop ends', async () => {
    const folder = await HostFolder.create();
    const server = await folder.start('odradek server start server.properties --format-if-new').started(1);
    expect(await folder.refusal(HOST)).toMatch(new RegExp(`process ${server.child.pid}.*odradek host stop`));
    expect(await folder.refusal('odradek host restart -c server.properties')).toContain(
      'nothing would start',
    );
    expect(server.child.exitCode).toBeNull();
    await folder.run('odradek host stop -c server.properties');
    await folder.start(HOST).started(2);
  });

  test('goes on when nobody reads its output', async () => {
    const folder = await HostFolder.create();
    const host = await folder.start(HOST).started(2);
    const pid = folder.pidOf('data/node-1');
    host.child.stdout!.destroy();
    host.child.stderr!.destroy();
    // The broker logs its stop, and the host that it starts it again.
    const second = folder.pidOf('data/node-1-2');
    process.kill(second, 'SIGTERM');
    await expect
      .poll(() => folder.pidOf('data/node-1-2') !== second || host.child.exitCode !== null)
      .toBe(true);
    expect([host.child.exitCode, folder.pidOf('data/node-1')]).toEqual([null, pid]);
    await host.stop();
    expect(host.child.exitCode).toBe(0);
  });

  test('says at Ctrl-C how the drain of a restart ends', async () => {
    const folder = await HostFolder.create();
    const host = await folder.start(HOST).started(2);
    const drained = async () =>
      JSON.parse((await runTool(['cluster', 'status', '--json', '-b', folder.bootstrap])).stdout)
        .drainedNodes;
    // A frozen supervisor starts no broker, so the restart cannot end before the signal.
    host.child.kill('SIGSTOP');
    const restart = folder.start('odradek host restart -c server.properties');
    try {
      await restart.printed(/Restarting broker 2/);
      restart.child.kill('SIGINT');
      await restart.result;
    } finally {
      host.child.kill('SIGCONT');
    }
    expect(restart.output).toContain(
      'The restart of node 2 may still go on. The drain of node 2 stays in place',
    );
    expect(await drained()).toEqual([2]);
    await host.started(3);
    await folder.run(/To end it, run: (.*)/.exec(restart.output)![1]!);
    expect(await drained()).toEqual([]);
  });

  test('does not restart the last replica that is in sync', async () => {
    const folder = await HostFolder.create();
    const host = await folder.start(HOST).started(2);
    await runTool(['topic', 'create', 'orders', '-p', '1', '-r', '2', '-b', folder.bootstrap]);
    await host.stop();
    const alone = await folder.start(HOST.replace('2', '1')).started(1);
    const pid = folder.pidOf('data/node-1');
    const restart = 'odradek host restart -c server.properties --timeout';
    const refused = await folder.run(`${restart} 1`, [1]);
    expect(refused.stderr).toMatch(/node 1 cannot be stopped yet: broker 2 is down.* orders-0/);
    expect(folder.pidOf('data/node-1')).toBe(pid);
    await alone.stop();
    await folder.start(HOST).started(2);
    expect((await folder.run(`${restart} 100`)).stdout).toContain('Broker 1 is in sync again');
  });

  test.runIf(process.platform === 'linux')(
    'has room in the service for the threads of 1,000 brokers',
    async () => {
      const folder = await HostFolder.create();
      const unit = textOf('config/systemd/odradek.service');
      await folder.start(HOST.replace('2', '1')).started(1);
      const threads = readdirSync(`/proc/${folder.pidOf('data/node-1')}/task`).length;
      expect(Number(/^TasksMax=(\d+)$/m.exec(unit)![1])).toBeGreaterThan(1_000 * threads);
    },
  );
});
