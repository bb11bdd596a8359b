import { diff64 } from '../../../common/base/int64.ts';
import { metricLabels } from '../../../common/base/metrics/metric-page.ts';
import type { MetricSource } from '../../../common/base/metrics/metrics-registry.ts';
import type { DescribedMirror } from '../../../common/protocol/messages/30008-describe-mirrors.ts';
import type { CopyProgress } from '../../../common/protocol/mirror-structs.ts';
import type { BrokerServices } from '../services/broker-services.ts';

const STATES = ['first_copy', 'copying', 'waiting', 'stopped', 'paused', 'promoting'] as const;
/** Records that are merely under way are no backlog, so that an alert can tell whether a mirror is catching up. */
const BACKLOG_LAG_MS = 60_000;

const GAUGES: readonly [name: string, help: string, value: (mirror: DescribedMirror) => number][] = [
  [
    'lag_seconds',
    'The highest lag of the partitions led here that have finished their first copy.',
    mirror =>
      following(mirror).reduce((most, each) => Math.max(most, each.isFirstCopy ? 0 : Number(each.lagMs)), 0) /
      1000,
  ],
  [
    'checkpoint_age_seconds',
    "The age of the last checkpoint of groups' offsets; 0 if no topic is being copied.",
    ({ checkpointAgeMs }) => Math.max(0, Number(checkpointAgeMs)) / 1000,
  ],
  [
    'copied_offsets',
    'Offsets in the copies led here.',
    mirror => following(mirror).reduce((sum, each) => sum + diff64(each.endOffset, each.startOffset), 0),
  ],
  [
    'backlog_offsets',
    'Offsets that are missing in the copies led here that are in their first copy, or over a minute behind.',
    mirror =>
      following(mirror)
        .filter(({ isFirstCopy, lagMs }) => isFirstCopy || lagMs > BACKLOG_LAG_MS)
        .reduce((sum, each) => sum + Math.max(0, diff64(each.sourceEndOffset, each.endOffset)), 0),
  ],
  [
    'problems',
    'Problems that this broker has found as the coordinator of the mirror.',
    ({ notes }) => notes.filter(({ level }) => level === 'problem').length,
  ],
];

/** The mirrors. A cluster without one has none of these metrics. */
export function mirrorMetrics(broker: BrokerServices): MetricSource {
  return function* write(page) {
    const mirrors = broker.mirrors.describe('', true);
    if (mirrors.length === 0) return;
    for (const [name, help, value] of GAUGES) {
      page.open(`odradek_mirror_${name}`, 'gauge', help);
      for (const mirror of mirrors) page.add(value(mirror), metricLabels({ mirror: mirror.name }));
      yield;
    }
    page.open('odradek_mirror_partitions', 'gauge', 'Mirrored partitions led here.');
    for (const { name: mirror, partitions } of mirrors) {
      const states = partitions.map(stateOf);
      for (const state of STATES)
        page.add(states.filter(each => each === state).length, metricLabels({ mirror, state }));
    }
    page.open('odradek_mirror_fetched_bytes_total', 'counter', 'Bytes of records fetched from the source.');
    for (const { name } of mirrors)
      page.add(broker.mirrors.fetchedBytes(name), metricLabels({ mirror: name }));
  };
}

function stateOf({ state, isFirstCopy }: CopyProgress): string {
  if (state === 'halted' || state === 'sealed') return 'promoting';
  return state === 'copying' && isFirstCopy ? 'first_copy' : state;
}

/** The partitions that are to reach the end of their source. */
function following({ partitions }: DescribedMirror): CopyProgress[] {
  return partitions.filter(each => stateOf(each) !== 'stopped' && stateOf(each) !== 'promoting');
}
