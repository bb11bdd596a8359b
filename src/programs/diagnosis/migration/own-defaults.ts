import { GROUP_RESOURCE_KEYS } from '../../../common/config/keys/resource-keys.ts';
import type { BrokerConfigEntry } from '../../../common/client/admin/broker-config.ts';
import { BROKER_KEYS, brokerKeysOfOneThing } from '../../../common/config/keys/broker-keys.ts';
import type { OwnDefault } from '../../../common/config/keys/key-definition.ts';
import type { MigrationFinding } from './finding.ts';

/** The keys of brokers and of groups whose default differs from Apache Kafka's. */
export function ownDefaults(): (OwnDefault & { readonly name: string })[] {
  return [...BROKER_KEYS.values(), ...GROUP_RESOURCE_KEYS.values()].flatMap(({ name, ownDefault }) =>
    ownDefault === undefined ? [] : { name, ...ownDefault },
  );
}

/** Names the defaults that will change for a broker that describes `entries`. Leaves `subject` empty. */
export function changingDefaults(entries: readonly BrokerConfigEntry[]): MigrationFinding[] {
  const isSet = (key: string): boolean =>
    entries.some(({ name, layers }) => name === key && layers.some(({ source }) => source !== 'default'));
  return ownDefaults()
    .filter(
      ({ name, isOnlyForNewClusters }) =>
        !isOnlyForNewClusters && ![name, ...brokerKeysOfOneThing(name)].some(isSet),
    )
    .map(({ name, kafka, here }) => {
      const detail = `the default of ${name} will change. Apache Kafka: ${kafka}. Odradek: ${here}`;
      return { result: 'ok', subject: '', detail, names: [name] };
    });
}
