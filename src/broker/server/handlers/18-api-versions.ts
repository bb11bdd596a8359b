import { SOFTWARE_NAME } from '../../../common/client/connection/client-connection.ts';
import { ApiKeys } from '../../../common/protocol/api-keys.ts';
import { Errors, KafkaError, invalidRequest } from '../../../common/protocol/errors.ts';
import { API_VERSIONS, type ApiVersionsResponse } from '../../../common/protocol/messages/18-api-versions.ts';
import { STAMPS_LEVEL } from '../../../common/protocol/request-stamp.ts';
import { FeatureName, OWN_NODE_FEATURE, SUPPORTED_FEATURES } from '../../metadata/features.ts';
import { defineNodeHandler } from './handler.ts';
import type { ServedApi } from '../network/served-api.ts';
import { OWN_APIS_FROM } from '../../../common/protocol/api-keys.ts';

/** The valid client software names and versions (KIP-511). */
const NAME_PATTERN = /^[a-zA-Z0-9](?:[a-zA-Z0-9\-.]*[a-zA-Z0-9])?$/;

/** Apache Kafka 4.4 added this API, together with version 5. */
const NEWEST_API = ApiKeys.UNREGISTER_CONTROLLER;

/**
 * ApiVersions, 0 to 5. v1 the throttle time; v3 the client's software name and the cluster's features; v4 features
 * whose lowest level is 0 (older clients cannot read them); v5 the cluster and node that the client means to reach,
 * both or neither. A newer version is answered by the router before any handler.
 */
export const apiVersions = defineNodeHandler({
  ...API_VERSIONS,
  authorize: [],
  handle(context, request, node) {
    const { apiVersion, listenerKind } = context;
    if (apiVersion >= 3) {
      const { clientSoftwareName, clientSoftwareVersion } = request;
      if (!NAME_PATTERN.test(clientSoftwareName) || !NAME_PATTERN.test(clientSoftwareVersion)) {
        throw invalidRequest('the name or version of the client software is not well formed');
      }
      context.identify?.({ name: clientSoftwareName, version: clientSoftwareVersion });
    }
    const { clusterId, nodeId } = request;
    const namesNode = nodeId !== -1;
    if ((clusterId !== null) !== namesNode) {
      throw invalidRequest('a cluster id needs a node id beside it, and the reverse');
    }
    // Only brokers check the cluster id and node id, as in Apache Kafka.
    const isCompared = namesNode && listenerKind === 'broker';
    if (isCompared && (clusterId !== node.clusterId || nodeId !== node.nodeId)) {
      throw new KafkaError(
        Errors.REBOOTSTRAP_REQUIRED,
        'this is not the node that the client means to reach',
      );
    }

    const isOwnClient = request.clientSoftwareName === SOFTWARE_NAME;
    const apiKeys = advertised(node.apis.all(), {
      knowsOwnApis: isOwnClient,
      // kafka-python fails on an API that it does not know.
      knowsNewestApi: apiVersion >= 5,
    });
    // Older versions have no features.
    if (apiVersion < 3) return { apiKeys };
    const supportedFeatures = [];
    for (const [name, { min, max }] of SUPPORTED_FEATURES) {
      if (apiVersion >= 4 || min > 0) supportedFeatures.push({ name, minVersion: min, maxVersion: max });
    }
    // `odradek migrate status` recognizes a controller by this feature.
    if (isOwnClient)
      supportedFeatures.push({ name: OWN_NODE_FEATURE, minVersion: 0, maxVersion: STAMPS_LEVEL });
    const { features, highestOffset } = node.metadata();
    const levels = [...features.finalizedVersions.entries()];
    const kraftLevel = node.kraftVersion();
    if (kraftLevel > 0) levels.push([FeatureName.KRAFT_VERSION, kraftLevel]);
    const finalizedFeatures = levels.map(([name, level]) => ({
      name,
      minVersionLevel: level,
      maxVersionLevel: level,
    }));
    return { apiKeys, supportedFeatures, finalizedFeatures, finalizedFeaturesEpoch: highestOffset };
  },
});

type ApiKeyList = ApiVersionsResponse['apiKeys'];

/** Caches a node's API lists, one for each kind of client. Every new connection asks for one. */
const lists = new WeakMap<Iterable<ServedApi>, ApiKeyList[]>();

function advertised(
  apis: Iterable<ServedApi>,
  { knowsOwnApis, knowsNewestApi }: { readonly knowsOwnApis: boolean; readonly knowsNewestApi: boolean },
): ApiKeyList {
  let byClient = lists.get(apis);
  if (byClient === undefined) lists.set(apis, (byClient = []));
  return (byClient[(knowsOwnApis ? 2 : 0) + (knowsNewestApi ? 1 : 0)] ??= [...apis]
    .filter(
      ({ apiKey }) => (knowsOwnApis || apiKey < OWN_APIS_FROM) && (knowsNewestApi || apiKey !== NEWEST_API),
    )
    .filter(({ refusal }) => refusal === undefined)
    .map(({ apiKey, minVersion, maxVersion }) => ({ apiKey, minVersion, maxVersion })));
}
