import type { BrokerRegistration } from '../../../../broker/metadata/image/broker-registration.ts';
import type { TopicImage } from '../../../../broker/metadata/image/topics-image.ts';
import { compareText } from '../../../../common/base/collections/lists.ts';
import {
  type Acl,
  AclOperationCode,
  AclPermission,
  AclResourceType,
  nameIn,
  PatternType,
} from '../../../../common/security/acl/acl.ts';

/* The texts of the files in the metadata shell: as Apache Kafka's shell prints its Java objects. */

/** The security protocols, by their numbers in the protocol. */
const SECURITY_PROTOCOLS = ['PLAINTEXT', 'SSL', 'SASL_PLAINTEXT', 'SASL_SSL'];

export function optionalText(value: string | null | undefined): string {
  return value == null ? 'Optional.empty' : `Optional[${value}]`;
}

/** The registration of a broker or a controller. */
export function registrationText(
  name: string,
  node: Pick<BrokerRegistration, 'listeners' | 'supportedFeatures'>,
): string {
  const listeners = Array.from(node.listeners, ([listenerName, { securityProtocol, host, port }]) =>
    fieldsText('Endpoint', {
      listenerName: `'${listenerName}'`,
      securityProtocol: SECURITY_PROTOCOLS[securityProtocol],
      host: `'${host}'`,
      port,
    }),
  );
  const features = [...node.supportedFeatures]
    .sort(([a], [b]) => compareText(a, b))
    .map(([feature, { min, max }]) => `${feature}: ${min === max ? min : `${min}-${max}`}`);
  return fieldsText(name, {
    ...node,
    listeners: listeners.sort(),
    supportedFeatures: `{${features.join(', ')}}`,
  });
}

export function brokerText(broker: BrokerRegistration): string {
  const fields = { ...broker, rack: optionalText(broker.rack) };
  return registrationText('BrokerRegistration', fields);
}

export function partitionText(partition: TopicImage['partitions'][number]): string {
  const leaderRecoveryState = partition.leaderRecoveryState === 0 ? 'RECOVERED' : 'RECOVERING';
  return fieldsText('PartitionRegistration', { ...partition, leaderRecoveryState });
}

export function aclText(acl: Acl): string {
  const fields = {
    resourceType: nameIn(AclResourceType, acl.resourceType),
    resourceName: acl.resourceName,
    patternType: nameIn(PatternType, acl.patternType),
    principal: acl.principal,
    host: acl.host,
    operation: nameIn(AclOperationCode, acl.operation),
    permissionType: nameIn(AclPermission, acl.permissionType),
  };
  return `StandardAcl[${listText(fields)}]`;
}

/** `Name(field=value, list=[1, 2])` */
export function fieldsText(name: string, fields: object): string {
  return `${name}(${listText(fields)})`;
}

function listText(fields: object): string {
  return Object.entries(fields)
    .map(([key, value]) => `${key}=${valueText(value)}`)
    .join(', ');
}

function valueText(value: unknown): string {
  if (Buffer.isBuffer(value)) return value.toString('hex');
  if (Array.isArray(value)) return `[${value.map(valueText).join(', ')}]`;
  return typeof value === 'object' && value !== null ? `{${listText(value)}}` : String(value);
}
