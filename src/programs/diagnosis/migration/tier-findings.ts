import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import { tierConfigOf, whyNoTier } from '../../../common/config/tier/tier-config.ts';
import { someOf } from '../some-of.ts';
import type { MigrationFinding } from './finding.ts';

/**
 * Judges whether Odradek can serve the tiered topics of a cluster. `config` is that of the node whose file is checked.
 * A broker with an unusable store would start and leave its tiered replicas offline, so the move must stop before.
 */
export function tierFindings(names: readonly string[], config: KafkaConfig | undefined): MigrationFinding[] {
  const subject = 'tiered topics';
  if (names.length === 0 || config?.processRoles.has('broker') === false) return [];
  if (config === undefined) {
    const detail = `a broker serves these topics only if Odradek can use the store in its file: ${someOf(names)}`;
    const advice =
      "Check each broker's file with -c FILE: a running broker does not tell the keys of its store.";
    return [{ result: 'warning', subject, detail, names, advice }];
  }
  const tier = tierConfigOf(config);
  const reason =
    tier?.store.kind === 's3' && tier.store.credentials.kind === 'missing'
      ? tier.store.credentials.problem
      : whyNoTier(config);
  if (reason === undefined) {
    const detail = `Odradek knows the kind of store in this file, and has not connected to it: ${someOf(names)}`;
    return [{ result: 'ok', subject, detail, names }];
  }
  const detail = `this broker would not serve ${someOf(names)}: ${reason}`;
  const advice =
    'Use a store that docs/operators/TIERED-STORAGE.md lists, or leave the brokers with replicas of these topics with Apache Kafka.';
  return [{ result: 'blocker', subject, detail, names, advice }];
}
