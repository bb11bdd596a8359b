import { type BrokerKeyName, brokerKeyFallbacks } from './keys/broker-keys.ts';
import type { ConfigMessage } from './config-message.ts';
import { type KafkaConfig, parsePairs } from './kafka-config.ts';
import { type EndPoint, formatEndPoint, isWildcardHost } from './listeners.ts';
import { checkDynamicRestrictions } from './login/ignored-restrictions.ts';
import { checkSaslListener, checkSaslLogin } from './login/sasl-config.ts';

/** A check of values against each other. */
type Check = (config: KafkaConfig, report: (key: string, message: string) => void) => void;

/** Checks the keys against each other. Each key must already be valid by itself. */
export function checkKafkaConfig(config: KafkaConfig): ConfigMessage[] {
  const problems: ConfigMessage[] = [];
  const report = (key: string, message: string): void => {
    problems.push({ key, source: config.unchecked.source(key), message });
  };
  for (const check of CHECKS) check(config, report);
  return problems;
}

const checkIds: Check = (config, report) => {
  if (
    config.isSet('node.id') &&
    config.isSet('broker.id') &&
    config.int('node.id') !== config.int('broker.id')
  ) {
    report(
      'broker.id',
      `is ${config.int('broker.id')}, but node.id is ${config.int('node.id')}; they must be equal`,
    );
  }
  if (config.nodeId < 0) report('broker.id', 'must be at least 0');
};

const checkQuorum: Check = (config, report) => {
  const { nodeId, quorumVoters: voters, processRoles } = config;
  const key = 'controller.quorum.voters';
  if (voters.length === 0 && config.quorumBootstrapServers.length === 0) {
    report('controller.quorum.bootstrap.servers', 'must be given if controller.quorum.voters is not');
  }
  const ids = new Set(voters.map(voter => voter.nodeId));
  if (ids.size < voters.length) report(key, 'holds a node id twice');
  if (voters.length > 0 && processRoles.has('controller') && !ids.has(nodeId)) {
    report(key, `does not name this node, ${nodeId}, which is a controller`);
  }
  if (ids.has(nodeId) && !processRoles.has('controller')) {
    report(
      key,
      `names this node, ${nodeId}, which is no controller: add controller to process.roles, or take it out`,
    );
  }
  const joins = 'controller.quorum.auto.join.enable';
  if (config.boolean(joins)) {
    if (voters.length > 0) {
      report(
        joins,
        'can be true only if controller.quorum.voters is not given: fixed voters cannot be joined',
      );
    }
    if (!processRoles.has('controller')) report(joins, 'can be true only for a controller');
  }
};

const checkListeners: Check = (config, report) => {
  const { listeners, processRoles, controllerListenerNames, controllerListeners, brokerListeners } = config;
  const isController = processRoles.has('controller');
  checkDistinct(listeners, 'listeners', report);
  for (const endPoint of listeners) {
    if (endPoint.securityProtocol.startsWith('SASL_')) {
      checkSaslListener(config, endPoint.listenerName, report);
    }
  }
  for (const name of new Set([controllerListenerNames[0], config.interBrokerListenerName])) {
    const isUsed = name === controllerListenerNames[0] || processRoles.has('broker');
    if (name !== undefined && isUsed && config.protocolOf(name)?.startsWith('SASL_')) {
      checkSaslLogin(config, name, report);
    }
  }
  if (isController) {
    for (const name of controllerListenerNames) {
      if (!controllerListeners.some(endPoint => endPoint.listenerName === name)) {
        report('controller.listener.names', `names ${name}, which is not one of listeners`);
      }
    }
  } else {
    for (const endPoint of controllerListeners) {
      report(
        'listeners',
        `holds ${formatEndPoint(endPoint)}, which controller.listener.names says is for controllers; this node is none`,
      );
    }
    const name = controllerListenerNames[0];
    if (name === undefined) {
      report('controller.listener.names', 'must name the listener at which brokers reach the controllers');
    } else if (config.protocolOf(name) === undefined) {
      report(
        'controller.listener.names',
        `names ${name}, which has no protocol in listener.security.protocol.map`,
      );
    }
  }
  if (!processRoles.has('broker')) {
    for (const endPoint of brokerListeners) {
      report(
        'listeners',
        `holds ${formatEndPoint(endPoint)}, which is not in controller.listener.names; this node is only a controller`,
      );
    }
    return;
  }
  if (brokerListeners.length === 0)
    report('listeners', 'holds no listener for clients: all are in controller.listener.names');
  checkInterBrokerListener(config, report);
};

const checkInterBrokerListener: Check = (config, report) => {
  const { controllerListenerNames, interBrokerListenerName } = config;
  if (controllerListenerNames.includes(interBrokerListenerName)) {
    const key = config.isSet('inter.broker.listener.name')
      ? 'inter.broker.listener.name'
      : 'controller.listener.names';
    report(
      key,
      `${interBrokerListenerName} cannot be both the listener among brokers and one of controllers`,
    );
  }
  if (config.isSet('inter.broker.listener.name') && config.isSet('security.inter.broker.protocol')) {
    report('security.inter.broker.protocol', 'must not be given together with inter.broker.listener.name');
  }
};

const checkAdvertised: Check = (config, report) => {
  const { listeners, advertisedListeners, interBrokerListenerName, processRoles } = config;
  const names = new Set(advertisedListeners.map(endPoint => endPoint.listenerName));
  if (names.size < advertisedListeners.length) report('advertised.listeners', 'holds a listener twice');
  for (const endPoint of [...advertisedListeners, ...config.advertisedControllerListeners]) {
    if (!listeners.some(each => each.listenerName === endPoint.listenerName)) {
      report('advertised.listeners', `holds ${endPoint.listenerName}, which is not one of listeners`);
    }
    if (isWildcardHost(endPoint.host)) {
      const key = config.isSet('advertised.listeners') ? 'advertised.listeners' : 'listeners';
      report(
        key,
        `${endPoint.host} is no address that clients could connect to; give the name of this machine`,
      );
    }
  }
  if (processRoles.has('broker') && !names.has(interBrokerListenerName)) {
    const key = config.isSet('inter.broker.listener.name')
      ? 'inter.broker.listener.name'
      : 'advertised.listeners';
    report(key, `the listener among brokers, ${interBrokerListenerName}, is not one of the advertised ones`);
  }
};

const checkBootstrapListeners: Check = (config, report) => {
  const key = 'bootstrap.listeners';
  const { listeners, advertisedListeners, bootstrapListeners } = config;
  for (const [index, endPoint] of bootstrapListeners.entries()) {
    const text = formatEndPoint(endPoint);
    if (!advertisedListeners.some(({ listenerName }) => listenerName === endPoint.listenerName)) {
      report(key, `holds ${text}, and clients are told no address of a listener with this name`);
    }
    if (endPoint.port === 0) report(key, `holds ${text}: brokers can share only a port that is known`);
    const other = [...listeners, ...bootstrapListeners.slice(0, index)].find(each =>
      isSamePort(each, endPoint),
    );
    if (other !== undefined) {
      report(key, `holds port ${endPoint.port}, which ${formatEndPoint(other)} has too`);
    }
  }
};

/** Names must differ, and ports too unless one address is IPv4 and the other IPv6. */
function checkDistinct(
  endPoints: readonly EndPoint[],
  key: string,
  report: (key: string, message: string) => void,
): void {
  for (const [index, endPoint] of endPoints.entries()) {
    for (const other of endPoints.slice(0, index)) {
      if (endPoint.listenerName === other.listenerName) report(key, `holds ${endPoint.listenerName} twice`);
      if (isSamePort(endPoint, other)) {
        report(
          key,
          `holds port ${endPoint.port} twice, in ${formatEndPoint(other)} and ${formatEndPoint(endPoint)}`,
        );
      }
    }
  }
}

function isSamePort(one: EndPoint, other: EndPoint): boolean {
  const areApart =
    one.host !== '' && other.host !== '' && one.host.includes(':') !== other.host.includes(':');
  return one.port !== 0 && one.port === other.port && !areApart;
}

const checkDirectories: Check = (config, report) => {
  const key = config.isSet('log.dirs') ? 'log.dirs' : 'log.dir';
  if (config.logDirs.length === 0) report(key, 'must name at least one directory');
  const seen = new Set<string>();
  for (const directory of config.logDirs) {
    if (seen.has(directory)) report(key, `holds ${directory} twice`);
    seen.add(directory);
  }
  const problem = cordonedProblem(config);
  if (problem !== undefined) report('cordoned.log.dirs', problem);
};

/** Describes a problem with `cordoned.log.dirs`, as the rest of a sentence. Only the broker knows its directories. */
export function cordonedProblem(config: KafkaConfig): string | undefined {
  const cordoned = config.list('cordoned.log.dirs');
  if (cordoned.includes('*')) {
    return cordoned.length > 1 ? 'holds *, which stands for all of log.dirs, and others' : undefined;
  }
  if (new Set(cordoned).size === config.cordonedLogDirs.length) return undefined;
  return `must hold only directories of log.dirs: ${config.logDirs.join(', ')}`;
}

const checkTimes: Check = (config, report) => {
  for (const [name, lowest] of [
    ['log.retention.ms', 1],
    ['log.roll.ms', 1],
    ['log.roll.jitter.ms', 0],
  ] as const) {
    const value = config.effectiveNumber(name);
    if (value >= lowest || (value === -1 && name === 'log.retention.ms')) continue;
    const also = name === 'log.retention.ms' ? ', or -1 for no limit' : '';
    report(setKeyOf(config, name), `gives ${value} ms; it must be at least ${lowest}${also}`);
  }
  if (config.long('log.cleaner.min.compaction.lag.ms') > config.long('log.cleaner.max.compaction.lag.ms')) {
    report('log.cleaner.min.compaction.lag.ms', 'must not be more than log.cleaner.max.compaction.lag.ms');
  }
  // The interval is a broker's and the timeout a controller's: the default of another node's key says nothing.
  const [interval, session] = ['broker.heartbeat.interval.ms', 'broker.session.timeout.ms'] as const;
  const knowsBoth =
    (config.processRoles.has('broker') || config.isSet(interval)) &&
    (config.processRoles.has('controller') || config.isSet(session));
  if (knowsBoth && config.int(interval) * 2 > config.int(session)) {
    report(interval, `must be at most half of ${session}`);
  }
  if (config.int('replica.fetch.wait.max.ms') > config.int('replica.socket.timeout.ms')) {
    report('replica.fetch.wait.max.ms', 'must not be more than replica.socket.timeout.ms');
  }
  if (config.int('replica.fetch.wait.max.ms') > config.long('replica.lag.time.max.ms')) {
    report('replica.fetch.wait.max.ms', 'must not be more than replica.lag.time.max.ms');
  }
  const idleMs = config.long('connections.max.idle.ms');
  if (idleMs > 0 && config.int('connection.failed.authentication.delay.ms') >= idleMs) {
    report('connection.failed.authentication.delay.ms', 'must be less than connections.max.idle.ms');
  }
};

function setKeyOf(config: KafkaConfig, name: BrokerKeyName): string {
  return brokerKeyFallbacks(name).find(({ key }) => config.isSet(key))?.key ?? name;
}

const checkLimits: Check = (config, report) => {
  if (config.boolean('log.cleaner.enable') && config.int('log.cleaner.threads') > 0) {
    if (config.long('log.cleaner.dedupe.buffer.size') / config.int('log.cleaner.threads') <= 1024 * 1024) {
      report('log.cleaner.dedupe.buffer.size', 'must be more than 1 MiB for each of log.cleaner.threads');
    }
  }
  for (const [address, count] of parsePairs(config.string('max.connections.per.ip.overrides'))) {
    if (address === '' || !/^\d{1,10}$/.test(count)) {
      report(
        'max.connections.per.ip.overrides',
        `'${address}:${count}' is not of the form address:connections`,
      );
    }
  }
  if (config.int('max.connections.per.ip') === 0 && config.maxConnectionsPerIpOverrides.size === 0) {
    report('max.connections.per.ip', 'may be 0 only together with max.connections.per.ip.overrides');
  }
};

const checkGroups: Check = (config, report) => {
  if (config.int('group.min.session.timeout.ms') > config.int('group.max.session.timeout.ms')) {
    report('group.min.session.timeout.ms', 'must not be more than group.max.session.timeout.ms');
  }
  for (const kind of ['consumer', 'streams', 'share'] as const) {
    for (const what of ['session.timeout.ms', 'heartbeat.interval.ms', 'assignment.interval.ms'] as const) {
      checkWithin(
        config,
        `group.${kind}.${what}`,
        `group.${kind}.min.${what}`,
        `group.${kind}.max.${what}`,
        report,
      );
    }
    if (config.int(`group.${kind}.heartbeat.interval.ms`) >= config.int(`group.${kind}.session.timeout.ms`)) {
      report(`group.${kind}.heartbeat.interval.ms`, `must be less than group.${kind}.session.timeout.ms`);
    }
  }
  for (const what of [
    'delivery.count.limit',
    'record.lock.duration.ms',
    'partition.max.record.locks',
  ] as const) {
    checkWithin(config, `group.share.${what}`, `group.share.min.${what}`, `group.share.max.${what}`, report);
  }
  const [reports, least] = [
    'group.streams.task.offset.interval.ms',
    'group.streams.min.task.offset.interval.ms',
  ] as const;
  if (config.int(reports) < config.int(least)) report(reports, `must not be less than ${least}`);
  for (const role of ['standby', 'warmup'] as const) {
    const [name, most] = [
      `group.streams.num.${role}.replicas`,
      `group.streams.max.${role}.replicas`,
    ] as const;
    if (config.int(name) > config.int(most)) report(name, `must not be more than ${most}`);
  }
};

function checkWithin(
  config: KafkaConfig,
  name: BrokerKeyName<'INT'>,
  lowest: BrokerKeyName<'INT'>,
  highest: BrokerKeyName<'INT'>,
  report: (key: string, message: string) => void,
): void {
  if (config.int(lowest) > config.int(highest)) report(lowest, `must not be more than ${highest}`);
  else if (config.int(name) < config.int(lowest))
    report(name, `must not be less than ${lowest}, ${config.int(lowest)}`);
  else if (config.int(name) > config.int(highest))
    report(name, `must not be more than ${highest}, ${config.int(highest)}`);
}

const checkAuthorizerModule: Check = (config, report) => {
  if (!config.text('authorizer.module') || config.string('authorizer.class.name') !== '') return;
  report(
    'authorizer.module',
    'needs authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer: without it, everybody may do everything',
  );
};

const CHECKS: readonly Check[] = [
  checkIds,
  checkQuorum,
  checkListeners,
  checkBootstrapListeners,
  checkAdvertised,
  checkDirectories,
  checkTimes,
  checkLimits,
  checkGroups,
  checkAuthorizerModule,
  checkDynamicRestrictions,
];
