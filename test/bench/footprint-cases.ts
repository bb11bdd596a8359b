import { connect, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { answersMetadata } from '../support/processes/broker-process.ts';
import { produceEach } from '../support/load/produce-each.ts';
import { type BenchCase, timed } from './bench-case.ts';
import { createServingTopics, waitForLeaders } from '../support/wire/serving-topics.ts';
import { plainBatch, produceFrame } from '../support/load/prebuilt-requests.ts';

/** The time to start and stop, and the memory, of one new broker. */

const MB = 1e6;

export const start: BenchCase = {
  name: 'start',
  about: 'an empty, formatted directory',
  figures: {
    'first Metadata answer': { unit: 'ms', better: 'less', barRatio: 0.1, barValue: 250 },
    'resident memory, idle': { unit: 'MB', better: 'less', barValue: 90 },
    'of it not shared with other brokers': { unit: 'MB', better: 'less', barValue: 60 },
    'clean stop': { unit: 'ms', better: 'less' },
  },
  async run({ broker, scale, startMs }) {
    await sleep(scale.settleMs);
    const idle = broker.residentBytes() / MB;
    const own = broker.residentBytes('RssAnon') / MB;
    const stopMs = await broker.stop();
    return {
      'first Metadata answer': startMs,
      'resident memory, idle': idle,
      'of it not shared with other brokers': own,
      'clean stop': stopMs,
    };
  },
};

export const manyPartitions: BenchCase = {
  name: 'partitions',
  about: '10 topics of 1,000 partitions on one node',
  figures: {
    creation: { unit: 'ms', better: 'less', barRatio: 0.25 },
    'first 8 KiB to each of 500': { unit: 'ms', better: 'less', barRatio: 0.3 },
    'resident memory': { unit: 'MB', better: 'less', barRatio: 0.25 },
    'clean stop': { unit: 'ms', better: 'less', barRatio: 0.3 },
    restart: { unit: 'ms', better: 'less', barRatio: 0.3 },
    'resident memory after the restart': { unit: 'MB', better: 'less' },
  },
  async run({ broker, scale }) {
    const names = Array.from({ length: 10 }, (_, i) => `wide-${i}`);
    const partitions = scale.partitionsPerTopic;
    const creation = await timed(() => createServingTopics(broker.port, names, partitions));
    const written = Math.min(500, partitions);
    const firstBytes = await timed(() => writeToEach(broker.port, names[0] ?? '', written));
    const resident = broker.residentBytes() / MB;
    const stop = await broker.stop();
    const restart = await timed(async () => {
      await broker.start();
      await waitForLeaders(broker.port, names, partitions);
    });
    return {
      creation,
      'first 8 KiB to each of 500': firstBytes,
      'resident memory': resident,
      'clean stop': stop,
      restart,
      'resident memory after the restart': broker.residentBytes() / MB,
    };
  },
};

const IDLE = 'each idle connection';

export const connections: BenchCase = {
  name: 'connections',
  about: '5,000 connections that asked once and then keep still',
  figures: { [IDLE]: { unit: 'KB', better: 'less', barRatio: 1.5 } },
  async run({ broker, scale }) {
    // A first burst, so that what the runtime allocates once is not counted as the connections' own.
    for (let i = 0; i < 20; i++) await answersMetadata(broker.port, 5_000);
    await sleep(scale.settleMs);
    const before = broker.residentBytes();
    const sockets: Socket[] = [];
    // ApiVersions v0, correlation id 1, null client id.
    const request = Buffer.from('0000000a00120000000000 01ffff'.replaceAll(' ', ''), 'hex');
    for (let i = 0; i < scale.idleConnections; i++) sockets.push(await askOnce(broker.port, request));
    await sleep(scale.settleMs);
    const each = (broker.residentBytes() - before) / scale.idleConnections;
    for (const socket of sockets) socket.destroy();
    return { [IDLE]: Math.max(0, each) / 1000 };
  },
};

function askOnce(port: number, request: Buffer): Promise<Socket> {
  return new Promise((resolve, reject) => {
    const socket = connect(port, '127.0.0.1', () => socket.write(request));
    socket.once('error', reject);
    socket.once('close', () => reject(new Error('the broker closed an idle connection')));
    socket.once('data', () => resolve(socket));
  });
}

/** One batch of 8 KiB to each of the first partitions, five requests in flight. */
async function writeToEach(port: number, topic: string, partitions: number): Promise<void> {
  const records = plainBatch(8_100, 1);
  await produceEach(port, partitions, 5, index => produceFrame(topic, [{ index, records }]));
}
