import { METADATA_VERSIONS } from '../../../../broker/metadata/metadata-version.ts';
import { ConfigResourceType } from '../../../../broker/metadata/config-resource.ts';
import type { MetadataImage } from '../../../../broker/metadata/image/metadata-image.ts';
import type { TopicImage } from '../../../../broker/metadata/image/topics-image.ts';
import { SCRAM_MECHANISMS } from '../../../../common/security/sasl/scram-credential.ts';
import { nameIn } from '../../../../common/security/acl/acl.ts';
import { doubleText } from '../../../../common/base/text/float-text.ts';
import { formatTime } from '../../../../common/base/text/time-text.ts';
import {
  aclText,
  brokerText,
  fieldsText,
  optionalText,
  partitionText,
  registrationText,
} from './entry-texts.ts';

/** The text of a file, or a directory whose entries are computed on access. */
export type MetadataNode = string | (() => ReadonlyMap<string, MetadataNode>);

/** The metadata of a cluster as a tree of files, laid out as in the metadata shell of Apache Kafka. */
export function metadataTree(image: MetadataImage): MetadataNode {
  const { provenance, features, cluster, topics, configs, clientQuotas, producerIds, acls, scram } = image;
  const { lastContainedOffset: offset, lastContainedEpoch: epoch, lastContainedLogTimeMs: time } = provenance;
  const entries: Readonly<Record<string, MetadataNode>> = {
    provenance: `offset ${offset}, epoch ${epoch}, time ${formatTime(Math.max(0, Number(time)))}[UTC]`,
    features: directory([
      [
        'metadataVersion',
        optionalText(METADATA_VERSIONS.find(({ level }) => level === features.metadataVersion)?.name),
      ],
      ...map(
        [...features.finalizedVersions].filter(([name]) => name !== 'metadata.version'),
        (name, level) => [`finalized_${name}`, String(level)],
      ),
    ]),
    cluster: directory([
      ['brokers', directory(map(cluster.brokers, (id, broker) => [String(id), brokerText(broker)]))],
      [
        'controllers',
        directory(
          map(cluster.controllers, (id, each) => [
            String(id),
            registrationText('ControllerRegistration', each),
          ]),
        ),
      ],
    ]),
    topics: directory([
      ['byName', directory(map(topics.byName, (name, topic) => [name, topicNode(topic)]))],
      ['byId', directory(map(topics.byId, (id, topic) => [id, topicNode(topic)]))],
    ]),
    configs: directory(
      map(configs.resources, (_, { resource: { type, name }, values }) => [
        name === '' ? nameIn(ConfigResourceType, type) : `${nameIn(ConfigResourceType, type)}:${name}`,
        directory([...values]),
      ]),
    ),
    clientQuotas: directory(
      map(clientQuotas.entities, (_, { entity, quotas }) => [
        entity
          .map(({ entityType, entityName }) => `${quotaName(entityType)}(${escaped(entityName ?? '')})`)
          .join('_'),
        directory(map(quotas, (key, value) => [key, doubleText(value)])),
      ]),
    ),
    producerIds: directory([['nextProducerId', String(producerIds.nextProducerId)]]),
    acls: directory([['byId', directory(map(acls.acls, (id, acl) => [id, aclText(acl)]))]]),
    scram: directory(
      SCRAM_MECHANISMS.map(({ name, type }) => [
        name,
        directory(
          [...scram.credentials.values()]
            .filter(({ mechanism }) => mechanism === type)
            .map(({ name: user, salt, storedKey, serverKey, iterations }) => [
              user,
              fieldsText('ScramCredentialData', { salt, storedKey, serverKey, iterations }),
            ]),
        ),
      ]),
    ),
    delegationToken: directory(
      map(image.delegationTokens.tokens, (id, token) => [id, fieldsText('DelegationTokenData', token)]),
    ),
  };
  return directory([['image', directory(Object.entries(entries))]]);
}

function directory(entries: Iterable<readonly [string, MetadataNode]>): MetadataNode {
  return () => new Map([...entries].sort(([a], [b]) => (a < b ? -1 : 1)));
}

/** The entries of a table, each made when it is needed. */
function map<K, V>(
  table: Iterable<readonly [K, V]>,
  entry: (key: K, value: V) => readonly [string, MetadataNode],
): Iterable<readonly [string, MetadataNode]> {
  return {
    *[Symbol.iterator]() {
      for (const [key, value] of table) yield entry(key, value);
    },
  };
}

function topicNode({ name, id, partitions }: TopicImage): MetadataNode {
  return directory([
    ['name', name],
    ['id', id],
    ...partitions.map((partition, index): [string, MetadataNode] => [
      String(index),
      partitionText(partition),
    ]),
  ]);
}

function quotaName(type: string): string {
  return type === 'client-id' ? 'clientId' : type;
}

function escaped(name: string): string {
  return name.replace(/[\\()]/g, character => `\\${character}`);
}
