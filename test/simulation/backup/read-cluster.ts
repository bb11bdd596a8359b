import { Errors, errorName } from '../../../src/common/protocol/errors.ts';
import { LIST_OFFSETS } from '../../../src/common/protocol/messages/02-list-offsets.ts';
import { METADATA } from '../../../src/common/protocol/messages/03-metadata.ts';
import { OFFSET_FETCH } from '../../../src/common/protocol/messages/09-offset-fetch.ts';
import { batchesOf } from '../../../src/common/record/record-batch.ts';
import { type ClusterClient, type KnownPartition, NO_BROKER } from '../clients/cluster-client.ts';
import { committedRecords, fetchCommitted } from '../clients/committed-fetch.ts';
import { findCoordinator } from '../clients/group-requests.ts';
import { ifAnswered } from '../clients/plain-requests.ts';
import { type GroupCommit, INPUT_TOPIC, type Reading, type ReadPartition } from './ledger.ts';
import type { LostRange } from './restore-checker.ts';

const EARLIEST = -2;
const LATEST = -1;
const RETRY_MS = 100;
/** After so many fetches without progress, the reader skips offsets that the report names as lost. */
const ATTEMPTS_AT_A_LOSS = 5;

/** Reads all topics and groups of a cluster with `read_committed`. It tries for ever: the caller has the time limit. */
export class ClusterReader {
  /** The steps that are not finished, for the message of a failure. */
  readonly waits = new Map<string, string>();
  private readonly cluster: ClusterClient;
  private readonly lost: readonly LostRange[];
  private readonly doubtful: readonly string[];

  constructor(cluster: ClusterClient, lost: readonly LostRange[], doubtful: readonly string[]) {
    this.cluster = cluster;
    this.lost = lost;
    this.doubtful = doubtful;
  }

  async read(groups: readonly string[]): Promise<Reading> {
    const { cluster } = this;
    const metadata = await this.until('the topics', async () => {
      const answer = await cluster.ask(NO_BROKER, METADATA, () => ({ topics: null }));
      return answer.brokers.length > 0 ? answer : undefined;
    });
    cluster.learn(metadata);
    const topics = metadata.topics.flatMap(({ name }) => (name!.startsWith('__') ? [] : name!));
    const known = topics.flatMap(topic => cluster.partitionsOf(topic));
    const partitions = await Promise.all(known.map(partition => this.readPartition(partition)));
    const hasGroups = metadata.topics.some(({ name }) => name === '__consumer_offsets');
    const commits = await Promise.all((hasGroups ? groups : []).map(group => this.readCommit(group)));
    return { partitions, commits: commits.flat() };
  }

  private async until<Value>(step: string, attempt: () => Promise<Value | undefined>): Promise<Value> {
    this.waits.set(step, '');
    for (;;) {
      const value = await ifAnswered(attempt());
      if (value !== undefined) {
        this.waits.delete(step);
        return value;
      }
      await this.cluster.sleep(RETRY_MS);
      await this.cluster.freshMetadata();
    }
  }

  private async readPartition(known: KnownPartition): Promise<ReadPartition> {
    const { topic, topicId, index: partition } = known;
    const name = `${topic}-${partition}`;
    const endOffset = await this.listOffset(known, LATEST);
    const records: ReadPartition['records'][number][] = [];
    for (let position = await this.listOffset(known, EARLIEST); position < endOffset;) {
      const from = position;
      let attempts = 0;
      position = await this.until(`${name} at offset ${from} of ${endOffset}`, async () => {
        const fetched = await fetchCommitted(this.cluster, known, from, { meetsCorruption: false });
        const committed = fetched && committedRecords(fetched, from);
        if (committed === undefined || committed.position <= from) {
          // A broker does not serve a transaction whose marker may be among the lost offsets.
          const isDoubtful = this.doubtful.includes(name);
          const lost = this.lost.find(
            each =>
              each.partition === name &&
              (isDoubtful || each.firstOffset <= from) &&
              from <= (each.lastOffset ?? -1),
          );
          return ++attempts >= ATTEMPTS_AT_A_LOSS && lost !== undefined ? lost.lastOffset! + 1 : undefined;
        }
        const offsets = new Set(committed.records.map(({ offset }) => offset));
        for (const batch of batchesOf(fetched!.records!)) {
          for (const { offset, timestamp, key, value, headers } of batch.records()) {
            if (!offsets.has(offset)) continue;
            const id = String(headers[0]?.value);
            const content = { key: String(key), value: value && String(value), timestamp: Number(timestamp) };
            records.push({ offset: Number(offset), id, ...content });
          }
        }
        return Number(committed.position);
      });
    }
    return { topic, topicId, partition, endOffset, records };
  }

  private listOffset(known: KnownPartition, timestamp: number): Promise<number> {
    const step = `the offsets of ${known.topic}-${known.index}`;
    return this.until(step, async () => {
      const topics = [{ name: known.topic, partitions: [{ partitionIndex: known.index, timestamp }] }];
      const answer = await this.cluster.ask(known.leader, LIST_OFFSETS, () => ({ replicaId: -1, topics }));
      const { errorCode, offset } = answer.topics[0]!.partitions[0]!;
      if (errorCode === Errors.NONE) return Number(offset);
      this.waits.set(step, errorName(errorCode));
      this.cluster.forgetMetadata();
      return undefined;
    });
  }

  private readCommit(group: string): Promise<GroupCommit[]> {
    return this.until(`the offset of ${group}`, async () => {
      const coordinator = await findCoordinator(this.cluster, group);
      if (coordinator === undefined) return undefined;
      const body = {
        groups: [{ groupId: group, topics: [{ name: INPUT_TOPIC, partitionIndexes: [0] }] }],
        requireStable: true,
      };
      const [answer] = (await this.cluster.ask(coordinator, OFFSET_FETCH, () => body, { maxVersion: 9 }))
        .groups;
      const found = answer?.errorCode === Errors.NONE ? answer.topics[0]?.partitions[0] : undefined;
      if (found?.errorCode !== Errors.NONE) return undefined;
      return found.committedOffset < 0
        ? []
        : [{ id: found.metadata ?? '', group, offset: Number(found.committedOffset) }];
    });
  }
}
