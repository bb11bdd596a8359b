import { acl } from './acl-case.ts';
import type { AnyBenchCase } from './bench-case.ts';
import { clusterPartitions, clusterStart, failover } from './cluster-cases.ts';
import { commands } from './commands-case.ts';
import { compaction } from './compaction-case.ts';
import { webConsole } from './console-case.ts';
import { manyFollowers, oldData, rawFetch } from './fetch-cases.ts';
import { connections, manyPartitions, memory, start } from './footprint-cases.ts';
import { GROUP_CASES } from './group-cases.ts';
import { JAVA_CLIENT_CASES, JAVA_CLIENT_CLUSTER_CASES, produceOverTls } from './java-client-cases.ts';
import { metrics } from './metrics-case.ts';
import { offsetsLoad } from './offsets-load-case.ts';
import { oldRequests, oldRestart } from './old-broker-cases.ts';
import {
  CODEC_CASES,
  keyedOnCluster,
  REQUEST_CASES,
  rawProduceOverTls,
  SUSTAINED_CASES,
} from './produce-cases.ts';
import { production } from './production-case.ts';
import { schemaRegistry } from './registry-case.ts';
import { hostScale } from './scale-case.ts';
import { searchFailover, searchTopic } from './search-case.ts';
import { shareGroup } from './share-group-case.ts';
import { tierCopyAndRead, tierSlowStore } from './tier-cases.ts';
import { tierStart } from './tier-start-case.ts';
import { tlsStorm } from './tls-storm-case.ts';
import { consumeCommitted, transactionalIds, transactions } from './transaction-cases.ts';
import { VALID_RECORDS_CASES } from './valid-records-cases.ts';

/** Each group is a table of docs/reference/BENCHMARKS.md. Cases run in this order, so that neighbours can share warm brokers. */
export const GROUPS: Readonly<Record<string, readonly AnyBenchCase[]>> = {
  requests: REQUEST_CASES,
  codecs: CODEC_CASES,
  'valid-records': VALID_RECORDS_CASES,
  consumers: [rawFetch, manyFollowers, oldData],
  java: [...JAVA_CLIENT_CASES, transactions, consumeCommitted],
  sustained: [...SUSTAINED_CASES, production],
  replicas: [keyedOnCluster],
  'java-replicas': JAVA_CLIENT_CLUSTER_CASES,
  security: [rawProduceOverTls, produceOverTls, tlsStorm, acl],
  groups: [...GROUP_CASES, shareGroup],
  footprint: [start, connections, transactionalIds, clusterStart, commands],
  'old-broker': [oldRequests, oldRestart],
  tier: [tierCopyAndRead, tierSlowStore, tierStart],
  console: [webConsole, searchTopic, searchFailover, schemaRegistry],
  long: [memory, manyPartitions, offsetsLoad, compaction, failover, clusterPartitions, metrics, hostScale],
};

/** The groups with prebuilt requests, which `--only loads` runs. */
export const LOADS: readonly string[] = ['requests', 'codecs', 'consumers', 'replicas'];

/** The cases of the README's figures and of the main targets, which `--only headlines` runs. */
export const HEADLINE_CASES: readonly string[] = [
  'sustained',
  'wide-requests',
  'single-records',
  'lz4-*-franz-go',
  'zstd-large-franz-go',
  'recompress',
  'raw-fetch',
  'start',
];

export const CASES: readonly AnyBenchCase[] = Object.values(GROUPS).flat();

/** The cases of a name: `loads`, `headlines`, a group, or a case name in which `*` stands for any text. */
export function casesNamed(name: string): readonly AnyBenchCase[] {
  if (name === 'loads') return LOADS.flatMap(casesNamed);
  if (name === 'headlines') return HEADLINE_CASES.flatMap(casesNamed);
  if (Object.hasOwn(GROUPS, name)) return GROUPS[name]!;
  if (!/^[\w*-]+$/.test(name)) return [];
  const pattern = new RegExp(`^${name.replaceAll('*', '.*')}$`);
  return CASES.filter(bench => pattern.test(bench.name));
}
