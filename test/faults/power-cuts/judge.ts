import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { listPartitions } from '../../../src/common/client/admin/topics.ts';
import type { ClusterClient } from '../../../src/common/client/cluster/cluster-client.ts';
import { committedOffsets } from '../../../src/common/client/cluster/group-offsets.ts';
import { LATEST, positionsAt } from '../../../src/common/client/cluster/list-offsets.ts';
import { partitionKey } from '../../../src/common/client/cluster/topic-partition.ts';
import type { ReadRecord } from '../../../src/common/client/consumer/fetched-records.ts';
import { RecordReader } from '../../../src/common/client/consumer/record-reader.ts';
import { ReplicaComparison } from '../../../src/common/client/consumer/replica-comparison.ts';
import type { Entry, Policy } from '../../support/ledger/entries.ts';
import { problemsOf } from '../../support/ledger/problems.ts';
import { projectRoot } from '../../support/checkout/project.ts';
import { runCommand } from '../../support/processes/run-command.ts';
import { scrape } from '../../support/metrics/scrape.ts';
import { clientAt } from '../../support/records/searching.ts';
import { lastSeen, until, untilPasses } from '../../support/runner/until.ts';
import { startsOf } from './consumers.ts';
import {
  entryOf,
  type History,
  partitionsOf,
  sightingOf,
  TOPIC_NAMES,
  type TopicName,
  topicOf,
} from './history.ts';
import type { Site } from './site.ts';

const UNCLEAN_ELECTIONS = 'kafka_controller_controllerstats_uncleanleaderelections_total';
const PATIENCE = { timeout: 60_000, interval: 100 };

const about = (subject: string, problems: readonly string[]): string[] =>
  problems.map(problem => `${subject}: ${problem}`);

/** Compares a cluster with the history of its clients, while they pause. Each method returns the problems it finds. */
export class Judge {
  /** The number of records that the cleaner had removed when the topic `compacted` was last read. */
  compactedRecords = 0;
  private readonly site: Site;
  private readonly history: History;
  private readonly client: ClusterClient;

  constructor(site: Site, history: History) {
    this.site = site;
    this.history = history;
    this.client = clientAt(site.cluster.bootstrap);
  }

  /** Each acknowledged record is there once, at its offset, and so is each record that a consumer has seen. */
  async records(): Promise<string[]> {
    const problems: string[] = [];
    for (const topic of TOPIC_NAMES) {
      const records = await this.read(topic, false);
      const policy = { ...topicOf(topic).policy, isUncommitted: true };
      problems.push(...this.compare(topic, records, this.history.seen[topic], policy));
      if (topic === 'compacted') this.compactedRecords = this.history.written[topic].length - records.length;
    }
    return problems;
  }

  /** No transaction is open, and a consumer with `read_committed` gets exactly the committed ones. */
  async transactions(): Promise<string[]> {
    const topic = 'transactions';
    return this.compare(
      topic,
      await this.read(topic, true),
      this.history.seenCommitted,
      topicOf(topic).policy,
    );
  }

  /** The groups have all acknowledged offsets, and the share group has not got an accepted record again. */
  async groups(): Promise<string[]> {
    const { commits, redelivered } = this.history;
    const lost: string[] = [];
    for (const [group, offsets] of commits) {
      const stored = await untilPasses(() => committedOffsets(this.client, group), PATIENCE);
      for (const [partition, offset] of offsets.entries()) {
        const found = stored.get(partitionKey('small', partition))?.offset;
        if (found !== offset) lost.push(`${group} has ${found} instead of ${offset}`);
      }
    }
    return Object.entries({ 'lost offset commits': lost, 'lost share acknowledgements': redelivered })
      .filter(([, found]) => found.length > 0)
      .map(([name, found]) => `${name}: ${found.length} (${found.slice(0, 5).join('; ')})`);
  }

  /** All replicas get in sync, and have the same batches. Each replica of a compacted log is cleaned at its own time. */
  async replicas(): Promise<string[]> {
    await this.site.cluster.waitUntilHealthy(TOPIC_NAMES, PATIENCE.timeout);
    const partitions = (await listPartitions(this.client))
      .filter(({ topic }) => topic !== 'compacted' && !topic.startsWith('__'))
      .map(partition => ({ ...partition, offset: 0 }));
    const comparison = new ReplicaComparison(this.client, partitions, { fetchBytes: 2 ** 22, maxWaitMs: 10 });
    const problems: string[] = [];
    const compareNext = async () => {
      const findings = await comparison.next();
      for (const finding of findings)
        if (finding.kind !== 'unreadable') problems.push(`the replicas differ: ${JSON.stringify(finding)}`);
      return { unfinished: comparison.unfinished, lag: comparison.largestLag, findings };
    };
    await until('each replica serves all committed batches', compareNext, {
      timeout: 30_000,
      holds: ({ unfinished }) => unfinished.length === 0 || problems.length > 0,
    });
    return problems;
  }

  /** No election has counted as unclean. The metric begins anew with each start, but the log does not. */
  async elections(): Promise<string[]> {
    const problems: string[] = [];
    for (const { id, metricsPort, process } of this.site.nodes) {
      const count = (await scrape(metricsPort)).get(UNCLEAN_ELECTIONS);
      if (count !== 0) problems.push(`node ${id} has ${UNCLEAN_ELECTIONS} ${count}`);
      const lines = readFileSync(process.logFile, 'utf8').split('\n');
      problems.push(
        ...about(`node ${id}`, lines.filter(line => /may lack .*records/.test(line)).slice(0, 3)),
      );
    }
    return problems;
  }

  /**
   * No bytes are set aside, and no replica is a stray. A cut at the end of a reassignment may leave the removed replica
   * as a spare one, which expires without an alert.
   */
  files(): string[] {
    const logDirs = this.site.nodes.flatMap(node => node.logDirs);
    const patterns = logDirs.flatMap(logDir => [`${logDir}/*-stray`, `${logDir}/**/{aside,lost}-*`]);
    return about(
      'set aside',
      globSync(patterns).filter(path => !path.endsWith('spare-stray')),
    );
  }

  /** The cluster needs no operator. */
  async status(): Promise<string[]> {
    const args = [
      join(projectRoot, 'bin/odradek.mjs'),
      'cluster',
      'status',
      '--check',
      '--bootstrap-server',
      this.site.cluster.bootstrap,
    ];
    const { exitCode, stdout, stderr } = await lastSeen(
      () => runCommand(process.execPath, args, { allowedExitCodes: [1, 2, 3] }),
      { timeout: 30_000, interval: 500, holds: result => result.exitCode === 0 },
    );
    return exitCode === 0 ? [] : [`cluster status --check exits with ${exitCode}: ${stdout}${stderr}`];
  }

  private compare(topic: TopicName, records: ReadRecord[], seen: Entry[], policy: Policy = {}): string[] {
    const ofSeen = { ...policy, mayHaveOthers: true };
    return [
      ...about(`written to ${topic}`, problemsOf(this.history.written[topic], records.map(entryOf), policy)),
      ...about(`seen in ${topic}`, problemsOf(seen, records.map(sightingOf), ofSeen)),
    ];
  }

  /** Reads a topic from offset 0 to its high watermarks. */
  private async read(topic: TopicName, onlyCommitted: boolean): Promise<ReadRecord[]> {
    const ends = await untilPasses(() => positionsAt(this.client, partitionsOf(topic), LATEST), PATIENCE);
    const reader = new RecordReader(this.client, startsOf([topic]), { onlyCommitted });
    const polls: ReadRecord[][] = [];
    const readMore = async () => {
      polls.push(await reader.poll(10));
      return reader.next.filter(({ partition, offset }) => offset < ends[partition]!.offset);
    };
    await until(`${topic} is read to its end`, readMore, {
      timeout: PATIENCE.timeout,
      holds: unread => unread.length === 0,
    });
    return polls.flat();
  }
}
