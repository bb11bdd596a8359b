import { hostOf } from '../../controller/partitions/replica-placer.ts';
import { FeatureName } from '../../metadata/features.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';
import { metadataVersionSupports } from '../../metadata/metadata-version.ts';
import { Errors } from '../../../common/protocol/errors.ts';
import { DESCRIBE_CLUSTER } from '../../../common/protocol/messages/60-describe-cluster.ts';
import { defineNodeHandler } from './handler.ts';
import type { RequestContext } from '../network/request-context.ts';
import type { NodeServices } from '../services/node-services.ts';
import { endpointForClient } from './partition-metadata.ts';
import { clusterOperations } from './rights.ts';

const EndpointType = { BROKER: 1, CONTROLLER: 2 } as const;

/**
 * DescribeCluster, 0 to 2. v1 asks for brokers or controllers (KIP-919); v2 for fenced brokers too (KIP-1073). As in
 * Kafka, brokers answer every client, and controllers only clients with Alter on the cluster. The brokers'
 * machines are names of the inner network, so they need Describe on the cluster.
 */
export const describeCluster = defineNodeHandler({
  ...DESCRIBE_CLUSTER,
  authorize: ['Describe Cluster', 'Alter Cluster'],
  handle(context, request, node, rights) {
    const { apiVersion, listenerKind, listenerName } = context;
    if (listenerKind === 'controller') rights.require('Alter Cluster');
    const served = listenerKind === 'broker' ? EndpointType.BROKER : EndpointType.CONTROLLER;
    const { endpointType } = request;
    if (endpointType !== served) {
      const known = endpointType === EndpointType.BROKER || endpointType === EndpointType.CONTROLLER;
      const error = known ? Errors.MISMATCHED_ENDPOINT_TYPE : Errors.UNSUPPORTED_ENDPOINT_TYPE;
      return {
        errorCode: apiVersion === 0 ? Errors.INVALID_REQUEST : error,
        errorMessage: known
          ? `this is a ${listenerKind} endpoint, asked for was the other kind`
          : `there is no endpoint type ${endpointType}`,
      };
    }
    const image = node.metadata();
    // Before the metadata is read its version is unknown, and the client should try again.
    const level = image.features.finalizedVersions.get(FeatureName.METADATA_VERSION);
    if (
      listenerKind === 'controller' &&
      level !== undefined &&
      !metadataVersionSupports.controllerRegistration(level)
    ) {
      return {
        errorCode: Errors.UNSUPPORTED_VERSION,
        errorMessage:
          'Direct-to-controller communication needs metadata.version 3.7-IV0 or later: connect to a broker (bootstrap.servers), or upgrade metadata.version.',
        // A starting node asks controllers for their cluster id.
        clusterId: node.clusterId,
      };
    }
    const withMachines = request.withMachines && rights.allowsQuietly('Describe Cluster');
    const brokers =
      listenerKind === 'broker'
        ? brokersOf(image, context, node, request.includeFencedBrokers, withMachines)
        : controllersOf(image, listenerName);
    // Brokers forward requests for the controller, so the answer may name any of them as the controller.
    const wantedController =
      listenerKind === 'broker' ? anyOf(brokers, node) : (node.quorum.leaderAndEpoch().leaderId ?? -1);
    return {
      endpointType: served,
      clusterId: node.clusterId,
      controllerId: brokers.some(node => node.brokerId === wantedController) ? wantedController : -1,
      brokers,
      ...(request.includeClusterAuthorizedOperations
        ? { clusterAuthorizedOperations: clusterOperations(rights) }
        : {}),
    };
  },
});

function brokersOf(
  { cluster }: MetadataImage,
  context: RequestContext,
  node: NodeServices,
  withFenced: boolean,
  withMachines: boolean,
) {
  const nodes = [];
  for (const broker of cluster.brokers.values()) {
    if (broker.fenced && !withFenced) continue;
    const endpoint = endpointForClient(node, context, broker) ?? broker.listeners.get(context.listenerName);
    if (endpoint === undefined) continue;
    const { host, port } = endpoint;
    // Apache Kafka may have registered another listener first.
    const machine = withMachines
      ? (broker.listeners.get(node.config.interBrokerListenerName)?.host ?? hostOf(broker) ?? '')
      : '';
    nodes.push({ brokerId: broker.id, host, port, rack: broker.rack, isFenced: broker.fenced, machine });
  }
  return nodes.sort((a, b) => a.brokerId - b.brokerId);
}

function anyOf(brokers: readonly { brokerId: number; isFenced: boolean }[], node: NodeServices): number {
  const usable = brokers.filter(each => !each.isFenced);
  return usable.length === 0 ? -1 : usable[node.runtime.random.below(usable.length)]!.brokerId;
}

function controllersOf({ cluster }: MetadataImage, listenerName: string) {
  const nodes = [];
  for (const controller of cluster.controllers.values()) {
    const endpoint = controller.listeners.get(listenerName);
    if (endpoint === undefined) continue;
    const { host, port } = endpoint;
    nodes.push({ brokerId: controller.id, host, port, rack: null, isFenced: false });
  }
  return nodes.sort((a, b) => a.brokerId - b.brokerId);
}
