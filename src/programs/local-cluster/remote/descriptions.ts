import type { Cluster, Node } from '../cluster.ts';

/* The properties of a cluster and its nodes as JSON. A property without a value is null. */

export function describeNode(node: Node) {
  const { id, rack = null, isBroker, isController, host, port, address, directory, state } = node;
  return { id, rack, isBroker, isController, host, port, address, directory, state };
}

export function describeCluster(cluster: Cluster, controlUrl: string) {
  const { bootstrapServers, clusterId, ca = null, consoleUrl = null, tierDirectory = null } = cluster;
  return {
    bootstrapServers,
    controlUrl,
    clusterId,
    consoleUrl,
    registryUrl: cluster.registryUrl ?? null,
    tierDirectory,
    ca,
    clientSettings: cluster.clientSettings(),
    brokers: cluster.brokers.map(describeNode),
    controllers: cluster.controllers.map(describeNode),
  };
}
