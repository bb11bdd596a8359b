import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import { type EndPoint, formatHostAndPort, isLoopback } from '../../../common/config/listeners.ts';
import { loadKafkaConfig } from '../../../common/config/loader/config-loader.ts';
import { isBetweenNodes } from '../../../common/security/tls/node-listeners.ts';
import { advertisedHostsOf } from '../bundle/bundle.ts';
import type { FolderFindings } from './folder-findings.ts';
import type { FolderNode } from './folder-node.ts';
import type { SecuredDirectory } from './secured-directory.ts';

/** A node that advertises this name has taken the name of the machine that reads its file. */
const ANY_MACHINE = 'machine.invalid';

/** Checks that clients and the other nodes would find each node of a directory. */
export function checkAddresses(secured: SecuredDirectory, findings: FolderFindings): void {
  const { nodes, brokers } = secured;
  const owners = new Map<string, FolderNode>();
  for (const node of nodes) {
    if (nodes.find(({ host }) => host === node.host) !== node) {
      findings.refuse(
        node,
        `another node is on ${node.host} too, and a machine takes one bundle. Correct advertised.listeners`,
      );
      continue;
    }
    for (const address of advertisedBy(node.config)
      .filter(({ host }) => !isLoopback(host))
      .map(formatHostAndPort)) {
      const owner = owners.get(address) ?? node;
      owners.set(address, owner);
      if (owner !== node)
        findings.refuse(node, `node ${owner.id} advertises ${address} too. Give each node its own address`);
    }
    checkOwnListeners(node, nodes.length > 1, findings);
    checkControllers(secured, node, findings);
  }
  for (const node of brokers) checkOtherBrokers(brokers, node, findings);
}

function advertisedBy(config: KafkaConfig): EndPoint[] {
  return [...config.advertisedListeners, ...config.advertisedControllerListeners];
}

function checkOwnListeners(node: FolderNode, hasPeers: boolean, findings: FolderFindings): void {
  const { config } = loadKafkaConfig(node.inputOn(ANY_MACHINE));
  for (const { listenerName: name, host, port } of config.listeners) {
    const advertised = advertisedBy(config).find(({ listenerName }) => listenerName === name);
    if (advertised === undefined) {
      findings.refuse(
        node,
        `advertised.listeners lacks ${name}, so clients of that listener would find no broker`,
      );
    } else if (advertised.host === ANY_MACHINE) {
      // The only node may be on this very machine, and static voters are found by their list.
      const isNeeded =
        hasPeers && !(config.controllerListenerNames.includes(name) && config.quorumVoters.length > 0);
      findings.add(
        isNeeded,
        node,
        `${name} has no host in advertised.listeners, so its address and its certificate cannot be checked. Name the host there`,
      );
    } else if (isLoopback(host) || isLoopback(advertised.host)) {
      if (hasPeers && isBetweenNodes(config, name))
        findings.refuse(
          node,
          `other nodes connect to ${name}, and cannot reach a loopback address. Use the name of the machine`,
        );
    } else if (advertised.host === node.host && advertised.port !== port) {
      findings.add(
        isBetweenNodes(config, name),
        node,
        `${name} listens on port ${port}, and advertises port ${advertised.port} of the same machine. Correct one of them`,
      );
    }
  }
}

function checkOtherBrokers(brokers: readonly FolderNode[], node: FolderNode, findings: FolderFindings): void {
  for (const { listenerName, securityProtocol } of node.config.advertisedListeners) {
    const isSame = (each: EndPoint): boolean =>
      each.listenerName === listenerName && each.securityProtocol === securityProtocol;
    const isForNodes = listenerName === node.config.interBrokerListenerName;
    for (const other of brokers.filter(({ config }) => !config.advertisedListeners.some(isSame))) {
      findings.add(
        isForNodes,
        other,
        `other brokers have the listener ${listenerName} with ${securityProtocol}, and this one does not, so ` +
          `${isForNodes ? 'they' : 'its clients'} cannot reach this broker. Give it to all brokers`,
      );
    }
  }
}

function checkControllers(
  { nodes, controllers }: SecuredDirectory,
  node: FolderNode,
  findings: FolderFindings,
): void {
  const { config } = node;
  const name = config.controllerListenerNames[0]!;
  const isSame = (each: EndPoint): boolean =>
    each.listenerName === name && each.securityProtocol === config.protocolOf(name);
  for (const other of controllers.filter(each => !each.config.controllerListeners.some(isSame)))
    findings.refuse(
      node,
      `controller ${other.id} has no listener ${name} with ${config.protocolOf(name)}, which this node connects to`,
    );
  const [key, named] =
    config.quorumVoters.length > 0
      ? ['controller.quorum.voters', config.quorumVoters]
      : ['controller.quorum.bootstrap.servers', config.quorumBootstrapServers];
  for (const address of named) {
    const owner = nodes.find(each => advertisedHostsOf(each.config).includes(address.host));
    if (owner?.config.advertisedControllerListeners.some(({ port }) => port === address.port)) continue;
    // Any other name may be an alias, or that of a controller which was removed.
    const isWrong = owner?.config.processRoles.has('controller') === true;
    findings.add(
      isWrong,
      node,
      `${key} has ${formatHostAndPort(address)}, which no controller of this folder advertises`,
    );
  }
}
