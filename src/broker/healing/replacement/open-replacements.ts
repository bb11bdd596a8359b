import type { OpenHealing } from '../../../common/base/healing.ts';

/** The reasons why a replacement is not done yet, as the log and `odradek why healing` tell them. */
export const OPEN_REPLACEMENTS = {
  waitsForReturn: {
    state: 'working',
    message: 'a broker is down: its replicas are replaced unless it returns in time',
  },
  evacuates: { state: 'working', message: 'the replicas of a broker that is down are being replaced' },
  waitsToFill: {
    state: 'working',
    message: 'a broker is new or has returned: it receives replicas when it has run for a while',
  },
  fills: {
    state: 'working',
    message: 'a broker that is new or has returned is receiving its share of the replicas',
  },
  waitsForOperator: { state: 'working', message: "no replica is moved during an operator's reassignment" },
  severalBrieflyAway: { state: 'working', message: 'several brokers are down: replacement waits for them' },
  heldByOperator: {
    state: 'blocked',
    message: "the replicas of a broker that is down are not replaced during an operator's reassignment",
    advice:
      'A reassignment to the broker that is down never ends. List the reassignments with ' +
      "'kafka-reassign-partitions.sh --list', and cancel those that are stuck.",
  },
  severalAway: {
    state: 'blocked',
    message: 'several brokers are down, so no replica is replaced: a rack or the network may have failed',
    advice: "Start the brokers. Take each one that is gone for good out with 'odradek cluster decommission'.",
  },
  onlyCopy: {
    state: 'blocked',
    message:
      'partitions have no leader to copy from: the broker that is down may have their only complete copy',
    advice: 'Start the broker, or rescue its disk. Its replicas of these partitions are left alone.',
  },
  noDestination: {
    state: 'blocked',
    message: 'no other broker can take the replicas of a broker that is down',
    advice:
      'Start the broker, or add one. A broker takes a replica only if it has none of that partition, is not ' +
      'drained, cordoned or unhealthy, has enough free space (healing.replacement.min.free.percent), and runs a ' +
      'version of Odradek with this feature. A replica waits for such a broker rather than share a zone or a host ' +
      "with another one; 'odradek cluster decommission --accept-crowding' moves it all the same.",
  },
  slowMove: {
    state: 'blocked',
    message: 'a replica has not caught up on its new broker after 12 hours',
    advice:
      'If producers write faster than healing.replacement.bytes.per.second, raise it. Otherwise the log of the new ' +
      'broker says why it cannot copy the partition.',
  },
} as const satisfies Readonly<Record<string, Pick<OpenHealing, 'state' | 'message' | 'advice'>>>;

export type OpenReplacement = keyof typeof OPEN_REPLACEMENTS;
