import { appendFileSync, copyFileSync } from 'node:fs';
import { join } from 'node:path';
import { compileAgainst, fetchKafkaStreams, JAVA_FLAGS } from '../../support/clients/client-tools.ts';
import { projectRoot } from '../../support/checkout/project.ts';
import { type RunningCommand, startCommand } from '../../support/processes/run-command.ts';
import { History } from './history.ts';
import type { Deployment } from './deployment.ts';

const LIFE_MAX_MS = 900_000;

/** The Java program of `java/`: all clients of a migration, in one JVM. */
export class Clients {
  readonly history = new History();
  private readonly program: RunningCommand;
  private onDone: () => void = () => {};

  private constructor(args: readonly string[]) {
    this.program = startCommand('java', args, {
      keepInputOpen: true,
      timeoutMs: LIFE_MAX_MS,
      onLine: line => (line === 'done' ? this.onDone() : this.history.add(line)),
    });
  }

  static async start(deployment: Deployment, groupKinds: readonly string[]): Promise<Clients> {
    const sources = join(projectRoot, 'test/interop/migration/java');
    const classPath = await compileAgainst(await fetchKafkaStreams(), sources, 'migration');
    const files = ['admin', 'app'].map(user => {
      const file = join(deployment.folder, `java-${user}.properties`);
      copyFileSync(deployment.clientFile(user), file);
      appendFileSync(file, `bootstrap.servers=${deployment.bootstrap}\n`);
      return file;
    });
    const state = join(deployment.folder, 'streams');
    return new Clients([...JAVA_FLAGS, '-cp', classPath, 'Main', ...files, state, groupKinds.join(',')]);
  }

  /** Resolves when the program has done a command; see `Main.java`. Rejects if the program ends. */
  async tell(command: 'start' | `change ${number}` | 'drain' | 'audit'): Promise<void> {
    if (command === 'audit') this.history.beginAudit();
    const done = new Promise<void>(resolve => {
      this.onDone = resolve;
    });
    this.program.child.stdin!.write(`${command}\n`);
    await Promise.race([done, this.program.result]);
  }

  async dispose(): Promise<void> {
    this.program.child.kill('SIGKILL');
    await this.program.result.catch(() => {});
  }
}
