import { join } from 'node:path';
import {
  buildFranzGoMember,
  compileJava,
  fetchPythonClients,
  JAVA_FLAGS,
} from '../../support/clients/client-tools.ts';
import { projectRoot } from '../../support/checkout/project.ts';
import { type RunningCommand, startCommand } from '../../support/processes/run-command.ts';
import { until } from '../../support/runner/until.ts';

const PROGRAM_MS = 300_000;
const PATIENCE_MS = 150_000;

/** What members have printed: time, event, member, topic, partition, and for a record its offset and value. */
type Event = readonly [number, string, string, ...string[]];

/** Consumers in groups, in processes of Java, Python and Go, and who of them had which partition when. */
export class GroupMembers {
  readonly events: Event[] = [];
  private readonly bootstrap: string;
  private readonly programs: RunningCommand[] = [];

  constructor(bootstrap: string) {
    this.bootstrap = bootstrap;
  }

  /** A process of Java whose members join a group when they are told. */
  async java(group: string): Promise<JavaMembers> {
    const classPath = await compileJava('members', '4.4.0');
    return new JavaMembers(
      this,
      this.start('java', [...JAVA_FLAGS, '-cp', classPath, 'Main', this.bootstrap, group]),
    );
  }

  /** Joins a group with the newest confluent-kafka. The member leaves when its standard input ends. */
  async python(group: string, name: string, topic: string): Promise<RunningCommand> {
    const program = join(projectRoot, 'test/interop/clients/python/member.py');
    return this.start(await fetchPythonClients('newest'), [program, this.bootstrap, group, name, topic]);
  }

  /** As {@link python}, with franz-go. */
  async go(
    protocol: 'classic' | 'consumer' | 'streams',
    group: string,
    name: string,
    topic: string,
  ): Promise<RunningCommand> {
    return this.start(await buildFranzGoMember(), [this.bootstrap, protocol, group, name, topic]);
  }

  private start(file: string, args: readonly string[]): RunningCommand {
    const program = startCommand(file, args, {
      keepInputOpen: true,
      timeoutMs: PROGRAM_MS,
      onLine: line => {
        const [time, event, member, ...rest] = line.split('\t');
        if (event === undefined || member === undefined) return;
        this.events.push([Number(time), event, member, ...rest]);
      },
    });
    program.result.catch(() => {});
    this.programs.push(program);
    return program;
  }

  /** Ends or halts a process without a word; its members have no partitions from then on. */
  kill(program: RunningCommand, members: readonly string[], signal: 'SIGKILL' | 'SIGSTOP' = 'SIGKILL'): void {
    program.child.kill(signal);
    for (const member of members) this.events.push([Date.now(), 'killed', member]);
  }

  /** The partitions of `topic` that each member has now. Throws if two have had the same at a time. */
  owners(topic: string): Map<string, string[]> {
    const owners = new Map<string, string>();
    for (const [time, event, member, name, partition] of this.events.toSorted(([a], [b]) => a - b)) {
      const key = `${name}-${partition}`;
      if (event === 'assigned') {
        const former = owners.get(key);
        if (former !== undefined && former !== member)
          throw new Error(`${key} went to ${member} at ${time} while ${former} had it`);
        owners.set(key, member);
      } else if (event === 'revoked' || event === 'lost') {
        if (owners.get(key) === member) owners.delete(key);
      } else if (event === 'killed' || event === 'closed') {
        for (const [each, owner] of owners) if (owner === member) owners.delete(each);
      }
    }
    const byMember = new Map<string, string[]>();
    for (const [key, member] of owners) {
      if (key.startsWith(`${topic}-`)) byMember.set(member, [...(byMember.get(member) ?? []), key]);
    }
    return byMember;
  }

  /** Waits until each of `members`, and nobody else, has a part of all partitions of `topic`. */
  async settled(topic: string, partitions: number, members: readonly string[]): Promise<void> {
    const isSo = (): boolean => {
      const owners = this.owners(topic);
      const count = [...owners.values()].flat().length;
      return count === partitions && [...owners.keys()].sort().join() === [...members].sort().join();
    };
    await this.until(isSo, () => `${topic} is with ${JSON.stringify([...this.owners(topic)])}`);
  }

  /** Waits for what the members print to be so. */
  async until(isSo: () => boolean, present: () => string): Promise<void> {
    const details = () => `${present()}; last: ${this.events.slice(-5).join(' | ')}`;
    await until('the expected state of the members', isSo, { timeout: PATIENCE_MS, details });
  }

  /** The values of the records of `topic` that were read, each once. */
  values(topic: string): Set<string> {
    const values = new Set<string>();
    for (const [, event, , name, , , value] of this.events)
      if (event === 'record' && name === topic) values.add(value!);
    return values;
  }

  async dispose(): Promise<void> {
    for (const { child } of this.programs) child.stdin?.end();
    await Promise.allSettled(this.programs.map(({ result }) => result));
  }
}

/** See `test/interop/clients/java/members`. */
export class JavaMembers {
  readonly program: RunningCommand;
  private readonly members: GroupMembers;

  constructor(members: GroupMembers, program: RunningCommand) {
    this.members = members;
    this.program = program;
  }

  join(name: string, protocol: 'classic' | 'consumer', topic: string, instance = ''): void {
    const words = ['join', name, protocol, topic, ...(instance === '' ? [] : [instance])];
    this.program.child.stdin?.write(`${words.join('\t')}\n`);
  }

  async leave(name: string): Promise<void> {
    this.program.child.stdin?.write(`leave\t${name}\n`);
    const isClosed = () => this.members.events.some(([, event, who]) => event === 'closed' && who === name);
    await this.members.until(isClosed, () => `${name} does not close`);
  }
}
