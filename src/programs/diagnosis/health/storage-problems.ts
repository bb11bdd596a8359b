import { machineOf } from '../../../common/client/admin/broker-machines.ts';
import { durationText } from '../../../common/base/text/time-text.ts';
import { partitionKey } from '../../../common/client/cluster/topic-partition.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import { NO_BACKUP_AGE_MS } from '../../../common/protocol/messages/30001-describe-tier.ts';
import { restOf, someOf } from '../some-of.ts';
import type { Suggest } from '../suggest.ts';
import type { ToldHealing } from '../why/explanation.ts';
import { healingText, toldHealing } from '../why/why-healing.ts';
import { BACKUP_AGE_MAX_MS } from '../why/why-tier.ts';
import { identityProblems } from './identity-problems.ts';
import { type Problem, type ProblemKind, problem } from './problem.ts';
import { type BrokerReport, given, type Survey } from './survey.ts';

/** KafkaDiskNearlyFull and KafkaTierReadsFailing have the same limits. */
const FREE_SHARE_MIN = 0.1;
const FAILED_READ_NOTICE_MS = 300_000;

export function* diskProblems({ reports }: Survey, suggest: Suggest): Iterable<Problem> {
  const disks = reports.flatMap(({ broker, directories, fullDirectories }) =>
    (given(directories) ?? []).map(each => ({
      ...each,
      broker,
      name: `${each.path} of broker ${broker.id}`,
      isFull: fullDirectories.includes(each.path),
    })),
  );
  const makeRoom = ({ broker }: (typeof disks)[number]): string =>
    `Enlarge the disk, or shorten a retention. To see what takes the space, run: ${suggest('odradek why disk', [broker.id])}`;
  const full = disks.filter(({ isFull }) => isFull);
  if (full[0] !== undefined) {
    const names = full.map(({ name }) => name);
    yield problem(
      'disk-full',
      `Disks are full, and refuse writes: ${someOf(names)}`,
      'Producers get KAFKA_STORAGE_ERROR for partitions that are led there, and the other replicas there fall behind.',
      makeRoom(full[0]),
      restOf(names),
    );
  }
  for (const disk of disks) {
    const { name, errorCode, isFull, broker } = disk;
    const freeShare = Number(disk.usableBytes) / Number(disk.totalBytes);
    if (errorCode !== Errors.NONE) {
      yield problem(
        'disk-failed',
        `The log directory ${name} is offline`,
        'Its replicas serve no client and copy no records.',
        `Repair or replace the disk, and restart the broker. For the cause, run on ${machineOf(broker)}: sudo journalctl -u odradek -p err`,
      );
    } else if (!isFull && disk.totalBytes > 0 && freeShare < FREE_SHARE_MIN) {
      const message = `The disk of ${name} has ${Math.floor(100 * freeShare)} % free`;
      yield problem('disk-nearly-full', message, 'Clients are served until it is full.', makeRoom(disk));
    }
  }
}

/** Entries with the same message make one problem, which shows the first of them. */
export function* healingProblems({ reports }: Survey, suggest: Suggest): Iterable<Problem> {
  const answers = reports.flatMap(({ healing }) => given(healing) ?? []);
  const nodes = new Map(
    answers.filter(each => each.errorCode === Errors.NONE).map(each => [each.nodeId, each]),
  );
  const groups = new Map<
    string,
    { kind: keyof typeof HEALING_EFFECTS; first: ToldHealing; more: string[] }
  >();
  const all = [...nodes.values()].flatMap(({ nodeId, entries }) =>
    entries.map(entry => toldHealing(nodeId, entry)),
  );
  yield* identityProblems(all);
  for (const told of all) {
    const kind = kindOfHealing(told);
    if (kind === undefined) continue;
    const group = groups.get(kind + told.message);
    if (group === undefined) groups.set(kind + told.message, { kind, first: told, more: [] });
    else group.more.push(healingText(told));
  }
  for (const { kind, first, more } of groups.values()) {
    const message = healingText(first) + (more.length > 0 ? ` And ${more.length} more of this kind` : '');
    const details = `For details, run: ${suggest('odradek why healing', [])}`;
    yield problem(
      kind,
      message,
      HEALING_EFFECTS[kind],
      `${first.advice?.replace(/[^.]$/, '$&.') ?? ''} ${details}`.trim(),
      more,
    );
  }
}

const HEALING_EFFECTS = {
  corruption: 'Consumers may be unable to read these records, and they may be lost.',
  'healing-blocked': 'The cluster cannot restore its redundancy without you.',
  healing: 'Clients are served, but some replicas are not fit to lead until this has ended.',
} as const;

/** Routine healing, such as a resync, is no problem of its own: its partitions show as under-replicated. */
function kindOfHealing({ act, state, details }: ToldHealing): keyof typeof HEALING_EFFECTS | undefined {
  if (state === 'done' || act === 'identity') return undefined;
  const isCorruption = act === 'repair' || act === 'damage';
  // A repair has reasons once an attempt has failed.
  if (isCorruption && (state === 'blocked' || 'reasons' in details)) return 'corruption';
  if (state === 'blocked') return 'healing-blocked';
  return isCorruption || act === 'handover' ? 'healing' : undefined;
}

const TIER_EFFECTS = {
  'lost-records': 'Consumers cannot read these records until they are restored.',
  'store-failing': 'Old records may be unreadable, no backup is made, and the disks fill.',
  'store-fenced': 'No backup is made, and the disks fill.',
  'store-read-only': 'New records have no backup.',
  'catalog-late': 'Reads of old records may wait, and the disks fill.',
  'tier-reads-failing': 'Consumers of old records get KAFKA_STORAGE_ERROR.',
  'backup-old': 'A restore would lose more than two minutes of records.',
  'tier-partitions-failing': 'Clients are served, but the disks or the store fill.',
  'backup-degraded': 'Clients are served, but a restore may be harmed if this lasts.',
  'tier-starting': 'Clients are served. This usually ends within two minutes.',
} as const satisfies Partial<Record<ProblemKind, string>>;

type TierKind = keyof typeof TIER_EFFECTS;

/** The tier and the backup. Brokers with the same kind of problem share one entry, with the words of the first. */
export function* tierProblems({ reports }: Survey, suggest: Suggest): Iterable<Problem> {
  const groups = new Map<TierKind, { text: string; rest: string[] | undefined; ids: Set<number> }>();
  for (const report of reports) {
    for (const [kind, text, rest] of tierTroublesOf(report)) {
      if (!groups.has(kind)) groups.set(kind, { text, rest, ids: new Set() });
      groups.get(kind)!.ids.add(report.broker.id);
    }
  }
  for (const [kind, { text, rest, ids }] of groups) {
    const message = `${ids.size === 1 ? 'Broker' : 'Brokers'} ${[...ids].join(', ')}: ${text}`;
    const next = `For details, run: ${suggest('odradek why tier', [])}`;
    yield problem(kind, message, TIER_EFFECTS[kind], next, rest);
  }
}

function* tierTroublesOf({
  tier,
  health,
  uptimeMs,
}: BrokerReport): Iterable<readonly [TierKind, text: string, rest?: string[]]> {
  if (tier instanceof KafkaError || tier.noTierReason !== null) return;
  const { storeProblem, ownerProblem, catalogProblem, readProblem, backupProblem } = tier;
  const isStarting = uptimeMs !== undefined && uptimeMs < BACKUP_AGE_MAX_MS;
  if (storeProblem !== null) yield ['store-failing', `the store cannot be used: ${storeProblem}`];
  if (ownerProblem !== null) yield ['store-fenced', `the store is fenced off: ${ownerProblem}`];
  if (tier.isReadOnly) yield ['store-read-only', 'the restored cluster has not taken its store over'];
  if (catalogProblem !== null)
    yield [
      isStarting ? 'tier-starting' : 'catalog-late',
      `the catalog of remote segments is late: ${catalogProblem}`,
    ];
  const { failedTierReadAgeMs = -1, keptBackupStates = 0 } = given(health) ?? {};
  if (readProblem !== null && failedTierReadAgeMs >= 0 && failedTierReadAgeMs < FAILED_READ_NOTICE_MS)
    yield ['tier-reads-failing', `a read from the store has failed: ${readProblem}`];
  // The warnings of kept states come first.
  for (const [index, text] of tier.backupWarnings.entries())
    yield [index < keptBackupStates ? 'lost-records' : 'backup-degraded', text];
  const why = backupProblem === null ? '' : `: ${backupProblem}`;
  if (tier.backupAgeMs >= NO_BACKUP_AGE_MS)
    yield [isStarting ? 'tier-starting' : 'backup-old', `no complete backup is known since the start${why}`];
  else if (tier.backupAgeMs > BACKUP_AGE_MAX_MS)
    yield ['backup-old', `the backup is ${durationText(Number(tier.backupAgeMs))} old${why}`];
  else if (backupProblem !== null) yield ['backup-degraded', backupProblem];
  const failing = [...tier.partitions.filter(each => each.problem !== null), ...tier.keptCopies];
  if (failing.length === 0) return;
  const names = failing.map(({ topic, partition }) => partitionKey(topic, partition));
  yield [
    'tier-partitions-failing',
    `segments are not copied to the tier, not deleted there, or missing: ${someOf(names)}`,
    restOf(names),
  ];
}
