import { EventEmitter, on } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { goProgram } from '../support/clients/client-tools.ts';
import { projectRoot } from '../support/checkout/project.ts';
import { startCommand } from '../support/processes/run-command.ts';
import { jsonRecords } from './json-records.ts';
import type { WarmBrokers } from './warm-brokers.ts';

/** Loads at a fixed rate from real clients: producers that follow a schedule, and consumer groups. */

export const VALUE_BYTES = 500;
/** The numbers of a {@link ScheduledRecord}. */
const FIELDS = 3;
/** In a steady schedule, the records of one tick are due at the same time. */
const TICK_US = 2_000;
const LAST_RECORD_DELAY_US = 1_000_000;

/** The clients of a load. Topics are named by their index. */
export interface Services {
  readonly producers: number;
  readonly lingerMs: number;
  /** Default {@link VALUE_BYTES}. */
  readonly valueBytes?: number;
  readonly groups: readonly {
    readonly topics: readonly number[];
    readonly members: number;
    readonly lagMs?: number;
  }[];
}

export type ScheduledRecord = readonly [dueUs: number, producer: number, topic: number];

export interface Schedule {
  /** The fields of all records, which can be millions, in the order in which they are due. A record's position is its number. */
  readonly fields: Int32Array;
  /** The number of the first record behind each phase. The first phase is not measured. */
  readonly marks: readonly number[];
}

export type Phase = readonly [seconds: number, recordsPerSecond: number];

/** `next` returns the record that follows one that is due at `afterUs`. */
export function scheduleOf(
  phases: readonly Phase[],
  next: (afterUs: number, recordsPerSecond: number, number: number) => ScheduledRecord,
): Schedule {
  let count = 0;
  const marks = phases.map(([seconds, rate]) => (count += Math.ceil(seconds * rate)));
  const fields = new Int32Array(FIELDS * (count + 2));
  for (let number = 0, afterUs = 0; number <= count; number++) {
    const [, rate] = phases.at(marks.findIndex(mark => number < mark))!;
    const record = next(afterUs, rate, number);
    fields.set(record, FIELDS * number);
    [afterUs] = record;
  }
  // A late last record keeps the clients connected while their counters are read.
  fields.set([fields[FIELDS * count]! + LAST_RECORD_DELAY_US, 0, 0], FIELDS * (count + 1));
  return { fields, marks };
}

/** One rate in phases of these lengths. The producers take turns, and write to the first topic. */
export function steadySchedule({ producers }: Services, rate: number, seconds: readonly number[]): Schedule {
  return scheduleOf(
    seconds.map(length => [length, rate]),
    (_afterUs, _rate, number) => [
      Math.floor((number * 1e6) / rate / TICK_US) * TICK_US,
      number % producers,
      0,
    ],
  );
}

export function recordsOf({ fields }: Schedule): ScheduledRecord[] {
  return Array.from({ length: fields.length / FIELDS }, (_, number) => {
    const [dueUs, producer, topic] = fields.subarray(FIELDS * number);
    return [dueUs!, producer!, topic!];
  });
}

export interface PhaseResult {
  /** Of all brokers, in percent of a core. */
  readonly cpu: number;
  /** Of all producers and consumers, in percent of a core. */
  readonly clientCpu: number;
  /** Longer than in the schedule if the producers have fallen behind. */
  readonly seconds: number;
  /** From the time at which each record was due to its acknowledgement. */
  readonly produceMs: readonly number[];
  /** From the same time until all groups without a lag have the record. */
  readonly endToEndMs: readonly number[];
}

/** Runs the clients once, and returns the results of the measured phases. It calls `atMark` at the end of each phase. */
export type ServiceRun = (
  topics: readonly string[],
  schedule: Schedule,
  atMark?: () => void,
) => Promise<PhaseResult[]>;

/** NaN if the process has ended. Linux counts the time in hundredths of a second. */
function cpuSecondsOf(pid: number): number {
  try {
    const [user, system] = readFileSync(`/proc/${pid}/stat`, 'utf8').split(' ').slice(13);
    return (Number(user) + Number(system)) / 100;
  } catch {
    return Number.NaN;
  }
}

/** Builds the clients of test/interop/clients/go/services. */
export async function serviceClients(brokers: WarmBrokers, services: Services): Promise<ServiceRun> {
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
  const values = jsonRecords({
    records: 5_000,
    valueBytes: services.valueBytes ?? VALUE_BYTES,
    batches: 1,
  }).flat();
  writeFileSync(valuesFile, values.map(({ value }) => value).join('\n'));
  const { port, authorityFile } = brokers.tls!;
  const options = { bootstrap: `127.0.0.1:${port}`, authorityFile, valuesFile, scheduleFile, ...services };

  return async (topics, { fields, marks }, atMark) => {
    writeFileSync(scheduleFile, fields);
    const samples: { atSeconds: number; clientSeconds: number }[] = [];
    const { child, result: clients } = startCommand(
      program,
      [JSON.stringify({ topics, marks, ...options })],
      {
        timeoutMs: 600_000,
      },
    );
    const events = new EventEmitter();
    const printedMarks = on(events, 'mark');
    // The option `onLine` would copy the last line, which has up to hundreds of MB, once for each of its chunks.
    child.stdout!.on('data', (chunk: Buffer) => {
      for (const mark of chunk.toString('latin1').match(/mark/g) ?? []) events.emit(mark);
    });
    events.on('mark', () => {
      samples.push({ atSeconds: performance.now() / 1000, clientSeconds: cpuSecondsOf(child.pid!) });
      atMark?.();
    });
    const nextMark = () => Promise.race([printedMarks.next(), clients]);
    await nextMark();
    const brokerSeconds: number[] = [];
    while (brokerSeconds.length < marks.length - 1) brokerSeconds.push((await brokers.withCpu(nextMark))[1]);
    const { stdout } = await clients;
    const { produce, endToEnd } = JSON.parse(stdout.slice(stdout.indexOf('{')));
    return brokerSeconds.map((cpuSeconds, phase) => {
      const [from, to] = [samples[phase]!, samples[phase + 1]!];
      const seconds = to.atSeconds - from.atSeconds;
      const inMs = (microseconds: number[]) =>
        microseconds.slice(marks[phase], marks[phase + 1]).map(us => us / 1000);
      return {
        cpu: (100 * cpuSeconds) / seconds,
        clientCpu: (100 * (to.clientSeconds - from.clientSeconds)) / seconds,
        seconds,
        produceMs: inMs(produce),
        endToEndMs: inMs(endToEnd),
      };
    });
  };
}
