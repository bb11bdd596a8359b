import { bytesText } from '../../../common/base/text/bytes-text.ts';
import { ToolError } from '../../../common/base/tool-error.ts';
import { ConfigType, describeConfigs } from '../../../common/client/admin/configs.ts';
import { keptFilesOf } from '../../../common/client/admin/log-dirs.ts';
import { type ClusterClient, topLevel } from '../../../common/client/cluster/cluster-client.ts';
import { type BrokerDescription, describeCluster } from '../../../common/client/cluster/cluster-nodes.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import {
  DESCRIBE_LOG_DIRS,
  type DescribeLogDirsResponse,
} from '../../../common/protocol/messages/35-describe-log-dirs.ts';
import { fullDirectories } from '../full-directories.ts';
import type { Suggest } from '../suggest.ts';
import { distinct, type Explanation, type ToldTable } from './explanation.ts';
import { keptTable } from './kept-files.ts';

const HOLDS_MAX = 20;
const TOPICS_MAX = 5;
const KEYS = ['cleanup.policy', 'retention.ms', 'retention.bytes', 'segment.bytes'];
const TIER_KEYS = ['remote.storage.enable', 'local.retention.ms', 'local.retention.bytes'];

const DELETIONS: Readonly<Record<string, string>> = {
  deletedSegments: 'removal of deleted segments',
  files: 'removal of expired files',
  localCopies: 'local retention',
  tombstones: 'removal of any tombstones',
};

const OTHER_USES = [
  'Retention deletes whole segments, each log.retention.check.interval.ms. The active segment is not compacted, and stays until all of it has expired.',
  'Not counted here: deleted files, which stay for file.delete.delay.ms, indexes and the metadata log.',
];

/** The replicas of one topic in one log directory that are held for the same reason. */
interface TopicHold {
  readonly broker: number;
  readonly directory: string;
  readonly topic: string;
  readonly deletion: string;
  readonly reason: string;
  /** One of the held partitions. */
  readonly partition: number;
  replicas: number;
  /** The size of the segments that wait; null if it is unknown. */
  bytes: number | null;
}

/** A broker's id, with its answer or the reason why there is none. */
type DiskReport = readonly [number, DescribeLogDirsResponse | string];

interface Survey {
  readonly holds: TopicHold[];
  readonly topicBytes: Map<string, number>;
  /** A sentence for each part of the cluster where the holds are unknown. */
  readonly unknown: string[];
  /** The number of replicas with known holds. */
  checked: number;
}

/** Explains why the disks of one broker, or of all, are not getting emptier. */
export async function whyDisk(
  client: ClusterClient,
  broker: number | undefined,
  suggest: Suggest,
): Promise<Explanation> {
  const asked = (await describeCluster(client)).brokers.filter(({ id }) => id === (broker ?? id));
  if (asked.length === 0) throw new ToolError(`there is no broker ${broker ?? 'that runs'}`);
  const reports = await reportsOf(client, asked);
  const { answers, advice, held, topicBytes, figures } = explainHolds(reports, suggest);
  const full = await fullOf(client, asked, reports);
  answers.unshift(
    ...full.map(each => `${each.directory} of broker ${each.broker} is full, and refuses writes.`),
  );
  if (full.length > 0)
    advice.push(
      'Enlarge the disk, remove the files of other programs, or shorten the retention of a large topic.',
    );
  const largestTopics = await largestOf(client, topicBytes);
  const isTiered = largestTopics.some(({ configs }) => configs['remote.storage.enable'] === 'true');
  const keys = isTiered ? [...KEYS, ...TIER_KEYS] : KEYS;
  const largest: ToldTable = {
    title: 'Largest topics',
    head: ['topic', 'size', ...keys],
    rows: largestTopics.map(({ topic, bytes, configs }) => [
      topic,
      bytesText(bytes),
      ...keys.map(key => configs[key] ?? 'unknown'),
    ]),
  };
  const kept = reports.flatMap(([broker, answer]) =>
    (typeof answer === 'string' ? [] : answer.results).flatMap(
      result => keptFilesOf(result)?.map(each => ({ broker, ...each })) ?? [],
    ),
  );
  if (kept.length > 0) {
    const size = bytesText(kept.reduce((sum, { bytes }) => sum + bytes, 0));
    answers.push(`Stray replicas and set-aside files take ${size}.`);
  }
  for (const id of new Set(kept.filter(each => each.expiresInMs === null).map(each => each.broker))) {
    const command = suggest('odradek log-dir clean', [], { broker: String(id) });
    advice.push(`To review and remove the kept files of broker ${id}, run: ${command}`);
  }
  const tables = [held, keptTable(kept), spaceOf(reports), largest].filter(({ rows }) => rows.length > 0);
  return { answers, advice, tables, figures: { ...figures, largestTopics, kept, full } };
}

/** `reports` are in the order of `brokers`. */
async function fullOf(
  client: ClusterClient,
  brokers: readonly BrokerDescription[],
  reports: readonly DiskReport[],
) {
  const found = reports.map(async ([broker, answer], index) => {
    if (typeof answer === 'string') return [];
    const directories = answer.results.map(each => ({ ...each, path: each.logDir }));
    return (await fullDirectories(client, brokers[index]!, directories)).map(directory => ({
      broker,
      directory,
    }));
  });
  return (await Promise.all(found)).flat();
}

function spaceOf(reports: readonly DiskReport[]): ToldTable {
  const rows = reports.flatMap(([broker, answer]) =>
    (typeof answer === 'string' ? [] : answer.results)
      .filter(({ totalBytes }) => totalBytes > 0)
      .map(({ logDir, topics, totalBytes, usableBytes }) => {
        const own = topics
          .flatMap(each => each.partitions)
          .reduce((sum, each) => sum + Number(each.partitionSize), 0);
        const other = Math.max(0, Number(totalBytes) - Number(usableBytes) - own);
        return [broker, logDir, bytesText(Number(usableBytes)), bytesText(own), bytesText(other)];
      }),
  );
  return { title: 'Disk space', head: ['broker', 'directory', 'free', 'replicas', 'other uses'], rows };
}

/** Each reason gets an answer with its total, also if the table has no room for its topics. */
export function explainHolds(reports: readonly DiskReport[], suggest: Suggest) {
  const survey: Survey = { holds: [], topicBytes: new Map(), unknown: [], checked: 0 };
  for (const [broker, answer] of reports) {
    if (typeof answer === 'string')
      survey.unknown.push(`The holds of broker ${broker} are unknown: ${answer}.`);
    else add(survey, broker, answer);
  }
  const { holds, topicBytes, unknown, checked } = survey;
  holds.sort((a, b) => (b.bytes ?? 0) - (a.bytes ?? 0));
  const causeOf = ({ deletion, reason }: TopicHold): string => `${deletion} ${reason}`;
  const causes = distinct(holds.map(causeOf));
  const groups = causes.map(cause => holds.filter(hold => causeOf(hold) === cause));
  const answers = [...groups.map((group, at) => `Hold ${at + 1} ${causeText(group)}`), ...unknown];
  if (holds.length === 0) {
    if (unknown.length === 0) answers.push('Nothing is held that was due for deletion at the last check.');
    else if (checked > 0) answers.push(`No hold was found in the other ${replicasText(checked)}.`);
  }
  if (holds.every(({ bytes }) => bytes === null)) answers.push(...OTHER_USES);
  const shown = holds.slice(0, HOLDS_MAX);
  const omittedHolds = holds.length - shown.length;
  const held: ToldTable = {
    title:
      omittedHolds > 0 ? `Held segments (the largest ${HOLDS_MAX} of ${holds.length} rows)` : 'Held segments',
    head: ['hold', 'topic', 'replicas', 'size', 'broker', 'directory'],
    rows: shown.map(hold => [
      ...[causes.indexOf(causeOf(hold)) + 1, hold.topic, hold.replicas],
      ...[hold.bytes === null ? 'unknown' : bytesText(hold.bytes), hold.broker, hold.directory],
    ]),
  };
  const advice = distinct(groups.map(([first]) => adviceFor(first!, suggest)));
  return {
    answers,
    advice,
    held,
    topicBytes,
    figures: { isComplete: unknown.length === 0, holds: shown, omittedHolds },
  };
}

async function reportsOf(client: ClusterClient, asked: readonly BrokerDescription[]): Promise<DiskReport[]> {
  const body = { topics: null, withHolds: true, withKept: true };
  return await Promise.all(
    asked.map(async ({ id, host, port, fenced }): Promise<DiskReport> => {
      if (fenced) return [id, 'it does not run, or is fenced'];
      try {
        return [
          id,
          await client.askAt(
            { host, port },
            'describe the log directories',
            DESCRIBE_LOG_DIRS,
            body,
            topLevel,
          ),
        ];
      } catch (error) {
        if (!(error instanceof KafkaError) || error.code === Errors.CLUSTER_AUTHORIZATION_FAILED) throw error;
        return [id, error.message];
      }
    }),
  );
}

function add(survey: Survey, broker: number, { results, holdReasons }: DescribeLogDirsResponse): void {
  const unknown = (rest: string) => survey.unknown.push(`The holds of broker ${broker} are unknown${rest}.`);
  let unchecked = 0;
  for (const { logDir: directory, errorCode, topics } of results) {
    if (errorCode !== Errors.NONE) unknown(` in ${directory}, which is offline`);
    for (const { name: topic, partitions } of topics) {
      const ofTopic: TopicHold[] = [];
      for (const { partitionIndex: partition, partitionSize, holds, isFutureKey } of partitions) {
        survey.topicBytes.set(topic, (survey.topicBytes.get(topic) ?? 0) + Number(partitionSize));
        if (holds !== null) survey.checked++;
        else if (!isFutureKey) unchecked++;
        for (const { deletion, reasonIndex, bytes } of holds ?? []) {
          const reason = holdReasons![reasonIndex]!;
          let hold = ofTopic.find(each => each.deletion === deletion && each.reason === reason);
          if (hold === undefined)
            ofTopic.push(
              (hold = { broker, directory, topic, partition, deletion, reason, replicas: 0, bytes: null }),
            );
          hold.replicas++;
          if (bytes >= 0) hold.bytes = (hold.bytes ?? 0) + Number(bytes);
        }
      }
      survey.holds.push(...ofTopic);
    }
  }
  if (holdReasons === null) unknown(': Apache Kafka does not report them');
  else if (unchecked > 0)
    unknown(
      ` for ${replicasText(unchecked)} opened, reconfigured or truncated since the last check. Ask again after log.retention.check.interval.ms`,
    );
}

function replicasText(count: number): string {
  return count === 1 ? '1 replica' : `${count} replicas`;
}

function causeText(group: readonly TopicHold[]): string {
  const { deletion, reason, bytes } = group[0]!;
  const sum = (key: 'bytes' | 'replicas') => group.reduce((total, hold) => total + (hold[key] ?? 0), 0);
  const size = bytes === null ? '' : ` for up to ${bytesText(sum('bytes'))}`;
  return `stops ${DELETIONS[deletion] ?? deletion}${size} in ${replicasText(sum('replicas'))}. ${reason}`;
}

/** Completes the command that a reason names. */
function adviceFor({ reason, topic, partition }: TopicHold, suggest: Suggest): string | undefined {
  const resume = 'odradek cluster resume-retention';
  if (reason.includes(resume))
    return `When the applications have read the old records, run: ${suggest(resume, [])}`;
  if (reason.includes('odradek mirror'))
    return `Shorten the retention of ${topic} at its source. To see whether the copy follows, run: ${suggest('odradek mirror status', [])}`;
  if (reason.includes('old timestamps'))
    return `To delete the records of ${topic} by their timestamps, run: ${suggest('odradek config set topic', [topic, 'retention.ms=604800000'])}`;
  if (reason.includes('delivery.delay.ms'))
    return `To see the delay of ${topic}, run: ${suggest('odradek why config', ['delivery.delay.ms'], { topic })}`;
  const [command, ofPartition] = /odradek why (?:(lso|isr)|tier|healing)/.exec(reason) ?? [];
  const subject = ofPartition === undefined ? topic : `${topic}/${partition}`;
  return command && `To see what ends the hold on ${subject}, run: ${suggest(command, [subject])}`;
}

/** A topic has no `configs` if the client may not describe them. */
async function largestOf(client: ClusterClient, topicBytes: ReadonlyMap<string, number>) {
  const largest = [...topicBytes]
    .filter(([, bytes]) => bytes > 0)
    .sort((a, b) => b[1] - a[1])
    .slice(0, TOPICS_MAX);
  const names = largest.map(([topic]) => topic);
  const options = { keys: [...KEYS, ...TIER_KEYS], skipsRefused: true };
  const entries = await describeConfigs(client, ConfigType.topic, names, options);
  return largest.map(([topic, bytes]) => ({
    topic,
    bytes,
    configs: Object.fromEntries((entries.get(topic) ?? []).map(({ name, value }) => [name, value])),
  }));
}
