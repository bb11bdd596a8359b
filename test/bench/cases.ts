import type { AnyBenchCase } from './bench-case.ts';
import { BROKER_COUNT_CASES } from './broker-count-cases.ts';
import { capacity } from './capacity-case.ts';
import { coldFetch, firstFetch, firstFetchOverTls, oldData, rawFetch } from './fetch-cases.ts';
import { connections, manyPartitions, start } from './footprint-cases.ts';
import { LATENCY_CASES } from './latency-cases.ts';
import { mirrorCopy, mirrorDistance, mirrorMemory } from './mirror-cases.ts';
import { oldRequests, oldRestart } from './old-broker-cases.ts';
import { CODEC_CASES, REQUEST_CASES, rawProduceOverTls, sustainedProduce } from './produce-cases.ts';
import { everyday, production } from './service-cases.ts';
import { VALID_RECORDS_CASES } from './valid-records-cases.ts';
import { VOLUME_CASES } from './volume-cases.ts';
import { HEADLINE_CASES } from './headlines.ts';

/** Each group is a table of docs/reference/BENCHMARKS.md. Cases run in this order, so that neighbours can share warm brokers. */
export const GROUPS: Readonly<Record<string, readonly AnyBenchCase[]>> = {
  services: [everyday, production],
  capacity: [capacity],
  latency: LATENCY_CASES,
  volumes: VOLUME_CASES,
  'broker-counts': BROKER_COUNT_CASES,
  reads: [firstFetch, rawFetch, coldFetch, oldData, firstFetchOverTls],
  codecs: CODEC_CASES,
  requests: [...REQUEST_CASES, sustainedProduce, rawProduceOverTls],
  'valid-records': VALID_RECORDS_CASES,
  'old-broker': [oldRequests, oldRestart],
  mirror: [mirrorCopy, mirrorMemory, mirrorDistance],
  footprint: [start, connections, manyPartitions],
};

export const CASES: readonly AnyBenchCase[] = Object.values(GROUPS).flat();

/** The cases of a name: `headlines`, a group, or a case name in which `*` stands for any text. */
export function casesNamed(name: string): readonly AnyBenchCase[] {
  if (name === 'headlines') return HEADLINE_CASES.flatMap(casesNamed);
  if (Object.hasOwn(GROUPS, name)) return GROUPS[name]!;
  if (!/^[\w*-]+$/.test(name)) return [];
  const pattern = new RegExp(`^${name.replaceAll('*', '.*')}$`);
  return CASES.filter(bench => pattern.test(bench.name));
}
