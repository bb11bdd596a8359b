import { EventEmitter, on } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { goProgram } from '../support/client-tools.ts';
import { projectRoot } from '../support/project.ts';
import { runCommand } from '../support/run-command.ts';
import { timed } from './bench-case.ts';
import { jsonRecords } from './json-records.ts';
import type { WarmBrokers } from './warm-brokers.ts';

/** Loads at a fixed rate from real clients: producers that follow a schedule, and consumer groups. */

export const VALUE_BYTES = 500;

/** The clients of a load. Topics are named by their index. */
export interface Services {
  readonly producers: number;
  readonly lingerMs: number;
  readonly groups: readonly {
    readonly topics: readonly number[];
    readonly members: number;
    readonly lagMs?: number;
  }[];
}

export type ScheduledRecord = readonly [dueUs: number, producer: number, topic: number];

export interface Schedule {
  /** In the order in which they are due. The position of a record is its number. */
  readonly records: readonly ScheduledRecord[];
  /** The number of the first record behind each phase. The first phase is not measured. */
  readonly marks: readonly number[];
}

export type Phase = readonly [seconds: number, recordsPerSecond: number];

/** `next` returns the record that follows one that is due at `afterUs`. */
export function scheduleOf(
  phases: readonly Phase[],
  next: (afterUs: number, recordsPerSecond: number, number: number) => ScheduledRecord,
): Schedule {
  const records: ScheduledRecord[] = [];
  const add = (rate: number) => records.push(next(records.at(-1)?.[0] ?? 0, rate, records.length));
  const marks = phases.map(([seconds, rate]) => {
    for (let count = 0; count < seconds * rate; count++) add(rate);
    return records.length;
  });
  add(phases.at(-1)![1]);
  return { records, marks };
}

export interface PhaseResult {
  /** Of all brokers, in percent of a core. */
  readonly cpu: number;
  /** From the time at which each record was due to its acknowledgement. */
  readonly produceMs: readonly number[];
  /** From the same time until all groups without a lag have the record. */
  readonly endToEndMs: readonly number[];
}

/** Returns the function that runs test/interop/clients/go/services once, and returns the results of the measured phases. */
export async function serviceClients(
  brokers: WarmBrokers,
  services: Services,
): Promise<(topics: readonly string[], schedule: Schedule) => Promise<PhaseResult[]>> {
  const sources = join(projectRoot, 'test/interop/clients/go');
  const program = await goProgram(
    join(projectRoot, '.bench/services'),
    ['-buildvcs=false', './services'],
    sources,
  );
  const [valuesFile, scheduleFile] = [
    join(brokers.folder.path, 'values'),
    join(brokers.folder.path, 'schedule'),
  ];
  const values = jsonRecords({ records: 5_000, valueBytes: VALUE_BYTES, batches: 1 }).flat();
  writeFileSync(valuesFile, values.map(({ value }) => value).join('\n'));
  const { port, authorityFile } = brokers.tls!;
  const options = { bootstrap: `127.0.0.1:${port}`, authorityFile, valuesFile, scheduleFile, ...services };

  return async (topics, { records, marks }) => {
    writeFileSync(scheduleFile, Int32Array.from(records.flat()));
    const lines = new EventEmitter();
    const printedMarks = on(lines, 'mark');
    const clients = runCommand(program, [JSON.stringify({ topics, marks, ...options })], {
      onLine: line => lines.emit(line),
      timeoutMs: 600_000,
    });
    const nextMark = () => Promise.race([printedMarks.next(), clients]);
    await nextMark();
    const cpus: number[] = [];
    while (cpus.length < marks.length - 1) {
      const [tookMs, cpuSeconds] = await brokers.withCpu(() => timed(nextMark));
      cpus.push((100 * cpuSeconds) / (tookMs / 1000));
    }
    const { stdout } = await clients;
    const { produce, endToEnd } = JSON.parse(stdout.slice(stdout.indexOf('{')));
    return cpus.map((cpu, phase) => {
      const inMs = (microseconds: number[]) =>
        microseconds.slice(marks[phase], marks[phase + 1]).map(us => us / 1000);
      return { cpu, produceMs: inMs(produce), endToEndMs: inMs(endToEnd) };
    });
  };
}
