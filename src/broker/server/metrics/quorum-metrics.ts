import type { ClientTraffic } from '../../../common/client/connection/client-connection.ts';
import { metricLabels } from '../../../common/base/metrics/metric-page.ts';
import type { MetricSource } from '../../../common/base/metrics/metrics-registry.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';
import type { RaftDriver } from '../../raft/driver/raft-driver.ts';
import type { Clock } from '../../../common/runtime/runtime.ts';
import { RecentRate } from './recent-rate.ts';

const CHANNEL_COUNTS: readonly [field: keyof ClientTraffic, name: string, help: string][] = [
  ['requests', 'request', 'Requests that this node has sent to other members of the quorum.'],
  ['responses', 'response', 'Answers to these requests.'],
  ['bytesOut', 'outgoing_byte', 'Bytes of these requests.'],
  ['bytesIn', 'incoming_byte', 'Bytes of their answers.'],
];

/** The metadata quorum as this node sees it. `traffic` counts its requests to the other members. */
export function quorumMetrics(
  clock: Clock,
  raft: RaftDriver,
  traffic: ClientTraffic,
  metadata: () => MetadataImage,
): MetricSource {
  const appends = new RecentRate(clock.monotonicMs());
  const fetches = new RecentRate(clock.monotonicMs());
  return function* write(page) {
    if (!raft.hasStarted) return;
    const nowMs = clock.monotonicMs();
    const { state, leaderId = -1, votedId = -1, epoch, highWatermark = -1 } = raft.status();
    const { appendedRecords, fetchedRecords, commitTimes, electionTimes } = raft.activity;
    const gauge = (name: string, help: string, value: number | bigint): void =>
      page.gauge(`kafka_server_raft_metrics_${name}`, help, value);
    gauge('current_leader', 'The id of the active controller; -1 if none is known.', leaderId);
    gauge(
      'current_vote',
      'The id of the node that this one has voted for in the epoch; -1 if none.',
      votedId,
    );
    gauge('current_epoch', 'The epoch of the quorum.', epoch);
    gauge('high_watermark', 'The committed end of the metadata log.', highWatermark);
    gauge('log_end_offset', 'The end of the metadata log on this node.', raft.logEndOffset());
    gauge(
      'append_records_rate',
      'Records appended as the leader, a second.',
      appends.of(appendedRecords, nowMs),
    );
    gauge(
      'fetch_records_rate',
      'Records fetched from the leader, a second.',
      fetches.of(fetchedRecords, nowMs),
    );
    for (const [name, what, times] of [
      ['commit_latency', 'from an append of this node to its commit', commitTimes],
      ['election_latency', 'for which this node knew no leader', electionTimes],
    ] as const) {
      const { mean, max } = times.recent(nowMs);
      gauge(`${name}_avg`, `The mean time ${what}, ms.`, mean);
      gauge(`${name}_max`, `The longest time ${what}, ms.`, max);
    }
    const stateHelp = 'What this node is in the quorum.';
    page.gauge('kafka_server_raft_metrics_current_state_info', stateHelp, 1, metricLabels({ state }));
    page.gauge(
      'kafka_server_raftmetrics_current_state',
      stateHelp,
      1,
      metricLabels({ current_state: raft.isVoter ? state : 'observer' }),
    );
    yield;
    for (const [field, name, help] of CHANNEL_COUNTS)
      page.counter(`kafka_server_raftchannelmetrics_${name}_total`, help, traffic[field]);
    page.gauge(
      'kafka_server_broker_metadata_metrics_last_applied_record_offset',
      'The offset of the last metadata record that this node acts on.',
      metadata().provenance.lastContainedOffset,
    );
  };
}
