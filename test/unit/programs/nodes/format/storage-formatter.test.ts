import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { loadKafkaConfig } from '../../../../../src/common/config/loader/config-loader.ts';
import type { KafkaConfig } from '../../../../../src/common/config/kafka-config.ts';
import { parsePropertiesFile } from '../../../../../src/common/config/properties/properties-file.ts';
import { readMetaProperties } from '../../../../../src/broker/log/directories/meta-properties.ts';
import { readSnapshotHeader } from '../../../../../src/broker/raft/storage/snapshot-file.ts';
import { directoryId } from '../../../broker/raft/support/raft-simulation.ts';
import { decodeBootstrapRecords } from '../../../../../src/broker/metadata/records/bootstrap-metadata.ts';
import { NodeRuntime } from '../../../../../src/common/runtime/node/node-runtime.ts';
import { LockedError, type Runtime } from '../../../../../src/common/runtime/runtime.ts';
import {
  FormatError,
  type FormatOptions,
  formatStorage,
} from '../../../../../src/programs/nodes/format/storage-formatter.ts';

/**
 * The first snapshots that StorageTool of Apache Kafka 4.4.0 wrote for the configuration below, each with the clock when
 * its parts were written: first the content of the header, then each batch.
 */
const KAFKA_FIRST_SNAPSHOTS: readonly {
  readonly of: string;
  readonly options: Partial<FormatOptions>;
  readonly overrides: Record<string, string>;
  readonly directoryId: string;
  readonly clock: readonly number[];
  readonly snapshot: string;
}[] = [
  {
    of: 'the first voter of a quorum',
    options: {},
    overrides: {},
    directoryId: '_Jov5unUSGSqgp_5WA5Mpw',
    clock: [0x1a2a218cf1b, 0x1a2a218cf3a, 0x1a2a218cfa1, 0x1a2a218cfa4],
    snapshot:
      'AAAAAAAAAAAAAACaAAAAAALh91R4ACAAAAACAAABoqIYzzoAAAGiohjPOv//////////////////AAAAAyoAAAAIAAAAAxYAAAAA' +
      'AaKiGM8bAAAeAAACCAAAAAUKAAAAAQAAggEAAAQIAAAABm4AAAIAAAAB/Jov5unUSGSqgp/5WA5MpwILQ09OVFJPTExFUgpsb2Nh' +
      'bGhvc3QjhQAAAAABAAAAAAAAAAAAAAADAAAA8QAAAAACWpC2SgAAAAAABQAAAaKiGM+hAAABoqIYz6H//////////////////wAA' +
      'AAY6AAAAAS4BDAARbWV0YWRhdGEudmVyc2lvbgAhAABaAAACAU4BDAAhZWxpZ2libGUubGVhZGVyLnJlcGxpY2FzLnZlcnNpb24A' +
      'AQAANAAABAEoAQwADmdyb3VwLnZlcnNpb24AAQAANAAABgEoAQwADnNoYXJlLnZlcnNpb24AAgAAOAAACAEsAQwAEHN0cmVhbXMu' +
      'dmVyc2lvbgABAABAAAAKATQBDAAUdHJhbnNhY3Rpb24udmVyc2lvbgACAAAAAAAAAAAACQAAAD8AAAAAAqCUpUQAIAAAAAAAAAGi' +
      'ohjPpAAAAaKiGM+k//////////////////8AAAABGgAAAAgAAAAEBgAAAAA=',
  },
  {
    of: 'a controller that joins a quorum',
    options: { initialVoters: { kind: 'none' } },
    overrides: {},
    directoryId: 'uDle0zWhSACrzlBfHwnO0Q',
    clock: [0x1a2a21c3887, 0x1a2a21c38d4, 0x1a2a21c3942, 0x1a2a21c394e],
    snapshot:
      'AAAAAAAAAAAAAABXAAAAAAIb2n/nACAAAAABAAABoqIcONQAAAGiohw41P//////////////////AAAAAioAAAAIAAAAAxYAAAAA' +
      'AaKiHDiHAAAeAAACCAAAAAUKAAAAAQAAAAAAAAAAAAIAAADxAAAAAALpFFeCAAAAAAAFAAABoqIcOUIAAAGiohw5Qv//////////' +
      '////////AAAABjoAAAABLgEMABFtZXRhZGF0YS52ZXJzaW9uACEAAFoAAAIBTgEMACFlbGlnaWJsZS5sZWFkZXIucmVwbGljYXMu' +
      'dmVyc2lvbgABAAA0AAAEASgBDAAOZ3JvdXAudmVyc2lvbgABAAA0AAAGASgBDAAOc2hhcmUudmVyc2lvbgACAAA4AAAIASwBDAAQ' +
      'c3RyZWFtcy52ZXJzaW9uAAEAAEAAAAoBNAEMABR0cmFuc2FjdGlvbi52ZXJzaW9uAAIAAAAAAAAAAAAIAAAAPwAAAAAC3tJHkgAg' +
      'AAAAAAAAAaKiHDlOAAABoqIcOU7//////////////////wAAAAEaAAAACAAAAAQGAAAAAA==',
  },
  {
    of: 'a controller with fixed voters',
    options: { initialVoters: { kind: 'fixed' } },
    overrides: { 'controller.quorum.voters': '1@localhost:9093' },
    directoryId: 'uDle0zWhSACrzlBfHwnO0Q',
    clock: [0x1a2a21c47f7, 0x1a2a21c485c, 0x1a2a21c48f3, 0x1a2a21c4901],
    snapshot:
      'AAAAAAAAAAAAAABHAAAAAALepgNIACAAAAAAAAABoqIcSFwAAAGiohxIXP//////////////////AAAAASoAAAAIAAAAAxYAAAAA' +
      'AaKiHEf3AAAAAAAAAAAAAQAAAPEAAAAAAies5tAAAAAAAAUAAAGiohxI8wAAAaKiHEjz//////////////////8AAAAGOgAAAAEu' +
      'AQwAEW1ldGFkYXRhLnZlcnNpb24AIQAAWgAAAgFOAQwAIWVsaWdpYmxlLmxlYWRlci5yZXBsaWNhcy52ZXJzaW9uAAEAADQAAAQB' +
      'KAEMAA5ncm91cC52ZXJzaW9uAAEAADQAAAYBKAEMAA5zaGFyZS52ZXJzaW9uAAIAADgAAAgBLAEMABBzdHJlYW1zLnZlcnNpb24A' +
      'AQAAQAAACgE0AQwAFHRyYW5zYWN0aW9uLnZlcnNpb24AAgAAAAAAAAAAAAcAAAA/AAAAAAK4QoIQACAAAAAAAAABoqIcSQEAAAGi' +
      'ohxJAf//////////////////AAAAARoAAAAIAAAABAYAAAAA',
  },
  {
    of: 'a release before dynamic quorums',
    options: { releaseVersion: '3.8' },
    overrides: {},
    directoryId: 'bsv4fw7xS7a5dyP3_V3q7w',
    clock: [0x1a2a21c2a0f, 0x1a2a21c2a53, 0x1a2a21c2b14, 0x1a2a21c2b16],
    snapshot:
      'AAAAAAAAAAAAAACaAAAAAAI1AC8yACAAAAACAAABoqIcKlMAAAGiohwqU///////////////////AAAAAyoAAAAIAAAAAxYAAAAA' +
      'AaKiHCoPAAAeAAACCAAAAAUKAAAAAQAAggEAAAQIAAAABm4AAAIAAAABbsv4fw7xS7a5dyP3/V3q7wILQ09OVFJPTExFUgpsb2Nh' +
      'bGhvc3QjhQAAAAABAAAAAAAAAAAAAAADAAAATwAAAAACy3biyAAAAAAAAAAAAaKiHCsUAAABoqIcKxT//////////////////wAA' +
      'AAE6AAAAAS4BDAARbWV0YWRhdGEudmVyc2lvbgAUAAAAAAAAAAAABAAAAD8AAAAAAg03o3AAIAAAAAAAAAGiohwrFgAAAaKiHCsW' +
      '//////////////////8AAAABGgAAAAgAAAAEBgAAAAA=',
  },
];
const DIRECTORY_ID = 'uDle0zWhSACrzlBfHwnO0Q';

const CLUSTER_ID = 'MkU3OEVBNTcwNTJENDM2Qk';
const FIRST_SNAPSHOT = '__cluster_metadata-0/00000000000000000000-0000000000.checkpoint';

let root: string;
const runtime = new NodeRuntime();

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'odradek-format-'));
});

afterEach(() => {
  rmSync(root, { recursive: true });
});

function config(overrides: Record<string, string> = {}): KafkaConfig {
  const text = `process.roles=broker,controller
node.id=1
listeners=PLAINTEXT://:9092,CONTROLLER://:9093
advertised.listeners=PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093
controller.listener.names=CONTROLLER
controller.quorum.bootstrap.servers=localhost:9093
log.dirs=d1,d2
`;
  const file = parsePropertiesFile('f', Buffer.from(text));
  return loadKafkaConfig({
    file,
    overrides: Object.entries(overrides),
    workingDirectory: root,
    hostName: 'h',
  }).config;
}

function format(
  options: Partial<FormatOptions> = {},
  overrides: Record<string, string> = {},
  on: Runtime = runtime,
) {
  return formatStorage(on, config(overrides), {
    clusterId: CLUSTER_ID,
    initialVoters: { kind: 'standalone' },
    ignoreFormatted: false,
    ...options,
  });
}

function levels(directory = 'd1'): Record<string, number> {
  const records = decodeBootstrapRecords(readFileSync(join(root, directory, FIRST_SNAPSHOT)));
  return Object.fromEntries(
    records.map(({ data }) => {
      const { name, featureLevel } = data as { name: string; featureLevel: number };
      return [name, featureLevel];
    }),
  );
}

describe('formatting', () => {
  test.each(KAFKA_FIRST_SNAPSHOTS)('writes the bytes that Kafka writes: $of', golden => {
    const times = [...golden.clock];
    const ids = [Buffer.from(golden.directoryId, 'base64url')];
    const like: Runtime = {
      ...runtime,
      clock: { wallMs: () => times.shift()!, monotonicMs: () => 0 },
      random: { bytes: () => ids.shift()!, below: () => 0 },
    };
    format(golden.options, { 'log.dirs': 'd1', ...golden.overrides }, like);
    expect(readFileSync(join(root, 'd1', FIRST_SNAPSHOT)).toString('base64')).toBe(golden.snapshot);
    expect(readFileSync(join(root, 'd1/meta.properties'), 'utf8')).toBe(
      `#\nnode.id=1\ndirectory.id=${golden.directoryId}\nversion=1\ncluster.id=${CLUSTER_ID}\n`,
    );
    expect(readdirSync(join(root, 'd1')).sort()).toEqual(['__cluster_metadata-0', 'meta.properties']);
  });

  test('gives each directory an id, and only the metadata directory how the cluster begins', () => {
    const result = format({}, { 'metadata.log.dir': 'm' });
    expect(result).toEqual({
      formatted: ['m', 'd1', 'd2'].map(name => join(root, name)),
      unreadable: [],
      metadataVersion: '4.4-IV2',
    });
    const found = ['m', 'd1', 'd2'].map(name => readMetaProperties(runtime.disk, join(root, name))!);
    expect(found).toMatchObject(Array(3).fill({ clusterId: CLUSTER_ID, nodeId: 1 }));
    expect(new Set(found.map(each => each.directoryId)).size).toBe(3);
    expect(existsSync(join(root, 'm', FIRST_SNAPSHOT))).toBe(true);
    expect(existsSync(join(root, 'd1', FIRST_SNAPSHOT))).toBe(false);
    expect(readdirSync(join(root, 'd1'))).toEqual(['meta.properties']);
  });

  test('takes the directory id of a listed voter', () => {
    const voters = [{ id: 1, host: 'h', port: 9093, directoryId: DIRECTORY_ID }];
    format({ initialVoters: { kind: 'listed', voters } });
    expect(readMetaProperties(runtime.disk, join(root, 'd1'))?.directoryId).toBe(DIRECTORY_ID);
    expect(readMetaProperties(runtime.disk, join(root, 'd2'))?.directoryId).not.toBe(DIRECTORY_ID);
  });

  test('writes all voters of a list into the first snapshot, the same ones at each of them', () => {
    const voters = [1, 2, 3].map(id => ({ id, host: `h${id}`, port: 9093, directoryId: directoryId(id) }));
    const file = '__cluster_metadata-0/00000000000000000000-0000000000.checkpoint';
    for (const id of [1, 2]) {
      const node = { 'node.id': `${id}`, 'log.dirs': `n${id}` };
      format({ initialVoters: { kind: 'listed', voters } }, node);
      expect(readMetaProperties(runtime.disk, join(root, `n${id}`))?.directoryId).toBe(directoryId(id));
      const raw = readFileSync(join(root, `n${id}`, file));
      const header = readSnapshotHeader({
        sizeInBytes: raw.length,
        read: (position, length) => raw.subarray(position, position + length),
      });
      expect(header.kraftVersion).toBe(1);
      expect(header.voters?.voters.map(voter => [voter.id, voter.directoryId, voter.endpoints])).toEqual(
        voters.map(voter => [
          voter.id,
          voter.directoryId,
          [{ name: 'CONTROLLER', host: voter.host, port: voter.port }],
        ]),
      );
    }
  });

  test('formats a node that is only a broker without a word about voters', () => {
    format(
      { initialVoters: { kind: 'fixed' } },
      { 'process.roles': 'broker', listeners: 'PLAINTEXT://:9092', 'log.dirs': 'a' },
    );
    expect(existsSync(join(root, 'a/__cluster_metadata-0'))).toBe(false);
    expect(readMetaProperties(runtime.disk, join(root, 'a'))?.nodeId).toBe(1);
  });

  test('takes the feature levels of a release, and others that are asked for', () => {
    format({ releaseVersion: '3.9', initialVoters: { kind: 'none' } }, { 'log.dirs': 'a' });
    expect(levels('a')).toEqual({ 'metadata.version': 21 });
    const features = new Map([
      ['transaction.version', 1],
      ['share.version', 0],
    ]);
    format({ releaseVersion: '4.2-IV1', features }, { 'log.dirs': 'b' });
    expect(levels('b')).toEqual({
      'metadata.version': 29,
      'eligible.leader.replicas.version': 1,
      'group.version': 1,
      'streams.version': 1,
      'transaction.version': 1,
    });
  });

  test('leaves formatted directories alone if it is told to, and refuses them otherwise', () => {
    format({}, { 'log.dirs': 'd1' });
    const before = statSync(join(root, 'd1/meta.properties')).mtimeMs;
    expect(() => format()).toThrow(`Log directory ${join(root, 'd1')} is already formatted.`);
    expect(existsSync(join(root, 'd2/meta.properties'))).toBe(false);
    expect(format({ ignoreFormatted: true }).formatted).toEqual([join(root, 'd2')]);
    expect(format({ ignoreFormatted: true }).formatted).toEqual([]);
    expect(statSync(join(root, 'd1/meta.properties')).mtimeMs).toBe(before);
    expect(() => format({ ignoreFormatted: true, clusterId: 'AAAAAAAAAAAAAAAAAAAABA' })).toThrow(
      'is of the cluster',
    );
  });

  test('formats a new directory beside those of a running node', () => {
    format({}, { 'log.dirs': 'd1' });
    const lock = runtime.disk.lockSync(join(root, 'd1/.lock'));
    expect(() => format({ ignoreFormatted: true })).toThrow(LockedError);
    expect(format({ ignoreFormatted: true, mayBeRunning: true }).formatted).toEqual([join(root, 'd2')]);
    lock.release();
  });

  test('skips a directory that cannot be read, but only beside one that is formatted', () => {
    // Reading this meta.properties fails with EISDIR.
    runtime.disk.makeDirectorySync(join(root, 'd2/meta.properties'));
    expect(() => format({ ignoreFormatted: true })).toThrow('EISDIR');
    expect(existsSync(join(root, 'd1/meta.properties'))).toBe(false);
    format({}, { 'log.dirs': 'd1' });
    expect(format({ ignoreFormatted: true }, { 'log.dirs': 'd1,d2,d3' })).toMatchObject({
      formatted: [join(root, 'd3')],
      unreadable: [join(root, 'd2')],
    });
  });

  test('keeps out of a directory that a process holds', () => {
    runtime.disk.makeDirectorySync(join(root, 'd1'));
    const lock = runtime.disk.lockSync(join(root, 'd1/.lock'));
    expect(() => format()).toThrow(LockedError);
    lock.release();
    format();
    expect(existsSync(join(root, 'd1/.lock'))).toBe(false);
  });

  test.each<[string, Partial<FormatOptions>, Record<string, string>, string]>([
    [
      'no word about voters',
      { initialVoters: { kind: 'fixed' } },
      {},
      'you must specify one of the following',
    ],
    ['voters said twice', {}, { 'controller.quorum.voters': '1@a:1' }, 'its voters are fixed'],
    ['an unknown release', { releaseVersion: '9.9' }, {}, "'9.9' is not a release"],
    ['an unknown feature', { features: new Map([['x', 1]]) }, {}, "'x' is not a feature"],
    [
      'a level out of range',
      { features: new Map([['group.version', 7]]) },
      {},
      'the level must be between 0 and 1',
    ],
    [
      'voters without kraft.version',
      { features: new Map([['kraft.version', 0]]) },
      {},
      'need kraft.version=1',
    ],
    [
      'kraft.version with fixed voters',
      { initialVoters: { kind: 'fixed' }, features: new Map([['kraft.version', 1]]) },
      { 'controller.quorum.voters': '1@a:1' },
      'which is kraft.version=0',
    ],
    [
      'two words about the release',
      { releaseVersion: '4.3', features: new Map([['metadata.version', 29]]) },
      {},
      'not both',
    ],
    [
      'a list without this node',
      {
        initialVoters: {
          kind: 'listed',
          voters: [{ id: 2, host: 'h', port: 1, directoryId: DIRECTORY_ID }],
        },
      },
      {},
      'does not name this node, 1',
    ],
    [
      'a list that names a node twice',
      {
        initialVoters: {
          kind: 'listed',
          voters: [1, 2].map(n => ({ id: 1, host: 'h', port: n, directoryId: directoryId(n) })),
        },
      },
      {},
      'names a node twice',
    ],
    [
      'one directory id for two voters',
      {
        initialVoters: {
          kind: 'listed',
          voters: [1, 2].map(id => ({ id, host: 'h', port: 1, directoryId: DIRECTORY_ID })),
        },
      },
      {},
      'each needs its own',
    ],
  ] as const)('refuses %s, and writes nothing', (_, options, overrides, message) => {
    expect(() => format(options, overrides)).toThrow(FormatError);
    expect(() => format(options, overrides)).toThrow(message);
    expect(readdirSync(root)).toEqual([]);
  });
});
