import { ToolError } from '../../../common/base/tool-error.ts';
import {
  type EndPoint,
  formatEndPoint,
  formatHostAndPort,
  isLoopback,
  isWildcardHost,
} from '../../../common/config/listeners.ts';
import { valuesOf } from '../bundle/named-files.ts';
import { AUTO_JOIN, PORTS } from '../layout.ts';
import type { NodeContext } from '../node-context.ts';
import { FolderAuthority } from '../security/folder-authority.ts';
import { type FolderNode, headingOf } from '../security/folder-node.ts';
import { SecuredDirectory } from '../security/secured-directory.ts';
import type { NewFile } from '../security/secured-files.ts';
import { hostsOf } from '../security/security-init.ts';
import {
  CONTROLLERS,
  checkedHosts,
  ID_STEP,
  type MachineList,
  replicationValues,
  writeMachineFiles,
} from './production-cluster.ts';
import { BUNDLE_SUFFIX } from '../bundle/bundle.ts';

const BOOTSTRAP = 'controller.quorum.bootstrap.servers';
const DERIVED_KEYS = ['node.id', 'broker.id', 'process.roles'];

type Values = Map<string, string | undefined>;

export interface AddOptions extends MachineList {
  /** Whether the new nodes are controllers too. */
  readonly controllers: boolean;
}

/** The node of a new machine. */
interface Newcomer {
  readonly id: number;
  readonly host: string;
  readonly rack: string | undefined;
}

/** Adds nodes with the settings of the most typical broker. Returns their ids. Throws {@link ToolError}. */
export async function addMachines(context: NodeContext, options: AddOptions): Promise<number[]> {
  const before = SecuredDirectory.read(context, options.directory);
  const named = before.nodes.filter(({ host }) => options.hosts.some(each => each.toLowerCase() === host));
  // An interrupted run has left configurations without their bundles.
  const begun = named.some(({ host }) => !before.files.has(host + BUNDLE_SUFFIX)) ? named : [];
  const hosts = checkedHosts(
    options,
    before.nodes.filter(node => !begun.includes(node)).map(({ host }) => host),
  );
  const missing = hosts.filter(host => !begun.some(node => node.host === host));
  checkOptions(before, options);
  const secured = options.controllers ? withControllers(before, missing) : before;
  const authority = new FolderAuthority(secured.files);
  const lastId = Math.floor(secured.nodes.at(-1)!.id / ID_STEP) * ID_STEP;
  const newcomers = missing.map((host, index) => ({
    id: lastId + (index + 1) * ID_STEP,
    host,
    rack: options.racks[hosts.indexOf(host)],
  }));
  const configurations = newcomers.map(each => configurationOf(secured, authority, each, options));
  const stores = secured
    .with(configurations)
    .nodes.slice(secured.nodes.length)
    .flatMap(({ id, config, carried }) => {
      const name = `node-${id}.pem`;
      const isForeign = secured.files.has(name) && authority.issuedIn(name) === undefined;
      const isNamed = carried.some(({ source }) => source === name);
      return isNamed && !isForeign ? [authority.keyStoreFor(name, hostsOf(config))] : [];
    });
  // A node exists as soon as its configuration does, so that file comes last.
  await writeMachineFiles(secured.with([...stores, ...configurations])).catch((error: unknown) => {
    const isOfNewcomer =
      error instanceof ToolError && configurations.some(({ path }) => error.message.includes(path));
    throw isOfNewcomer
      ? new ToolError(`${error.message}\nTo change a value of a new node, add --override KEY=VALUE.`)
      : error;
  });
  return [...begun, ...newcomers].map(({ id }) => id);
}

function checkOptions({ nodes }: SecuredDirectory, { racks, overrides }: AddOptions): void {
  const known = new Set(nodes.flatMap(({ config }) => config.optionalString('broker.rack') ?? []));
  if (known.size > 0 !== racks.length > 0) {
    throw new ToolError(
      racks.length > 0
        ? '--racks: the other brokers have no broker.rack. Give one to all of them first'
        : `the other brokers are in the racks ${[...known].join(', ')}: name the rack of each new machine with --racks`,
    );
  }
  const derived = DERIVED_KEYS.find(key => overrides.has(key));
  if (derived !== undefined) throw new ToolError(`--override ${derived}: the command chooses this value`);
}

/** Tells all nodes of further controllers. A cluster that leaves its single machine also gets three replicas. */
function withControllers(secured: SecuredDirectory, hosts: readonly string[]): SecuredDirectory {
  const { nodes, controllers } = secured;
  if (nodes.some(({ config }) => config.quorumVoters.length > 0))
    throw new ToolError(
      '--controllers: the voters are static. First follow "Make static voters dynamic" in OPERATIONS.md',
    );
  if (controllers.length + hosts.length < CONTROLLERS)
    throw new ToolError(
      '--controllers: two controllers stop when one of them fails. Add two machines at once',
    );
  const port = controllers[0]?.config.advertisedControllerListeners[0]?.port ?? PORTS.controllers;
  return secured.with(
    nodes.map(node => {
      const servers = [
        ...node.config.quorumBootstrapServers.map(formatHostAndPort),
        ...hosts.map(host => `${host}:${port}`),
      ];
      const raised = replicationValues(CONTROLLERS).filter(
        ([key]) => controllers.length === 1 && valuesOf(node.file).get(key) === '1',
      );
      const values = new Map([[BOOTSTRAP, [...new Set(servers)].join()], ...raised]);
      return { path: node.configuration, content: node.textWith(values), isPrivate: true };
    }),
  );
}

/**
 * Each broker proposes its own settings, with the newcomer's name and id. The proposal that agrees most with the others
 * wins. A key on which no two agree, or that has an address of its broker, must be given.
 */
function configurationOf(
  secured: SecuredDirectory,
  authority: FolderAuthority,
  newcomer: Newcomer,
  options: AddOptions,
): NewFile {
  const { files } = secured;
  const models = secured.brokers.filter(node => !options.controllers || secured.controllers.includes(node));
  if (models.length === 0) {
    const role = options.controllers ? 'broker with a controller' : 'broker';
    throw new ToolError(`${files.path}: there is no ${role} in it to take the settings from`);
  }
  const keyStore = files.pathOf(`node-${newcomer.id}.pem`);
  const overrides = [...options.overrides].map(
    ([key, value]) => [key, value.replaceAll('{host}', newcomer.host)] as const,
  );
  const proposals = models.map(node => {
    const stores = node.carried.filter(
      ({ key, source }) => key.endsWith('ssl.keystore.location') && authority.issuedIn(source),
    );
    const changes: Values = new Map([
      ...identityFor(node, newcomer, options.controllers),
      ...stores.map(({ key }) => [key, keyStore] as const),
      ...overrides,
    ]);
    return { node, changes, values: new Map([...valuesOf(node.file), ...changes]) };
  });
  const keys = [...new Set(proposals.flatMap(({ values }) => [...values.keys()]))];
  const votesFor = (values: Values, key: string): number =>
    proposals.filter(each => each.values.get(key) === values.get(key)).length;
  const scores = proposals.map(({ values }) => keys.reduce((sum, key) => sum + votesFor(values, key), 0));
  const { node, changes, values } = proposals[scores.lastIndexOf(Math.max(...scores))]!;
  const disputed = keys.filter(key => votesFor(values, key) < proposals.length);
  const unknown = new Set([
    ...keysWithOwnAddress(node, options.controllers).filter(key => !options.overrides.has(key)),
    ...disputed.filter(key => proposals.every(each => votesFor(each.values, key) === 1)),
  ]);
  if (unknown.size > 0) {
    throw new ToolError(
      [
        `each broker has its own value of these keys, as in ${node.configuration}. Give those of ${newcomer.host}:`,
        ...[...unknown].map(key => `  --override ${key}=VALUE`),
        `In a value, {host} stands for the name of the new machine.${options.controllers ? '' : ' Leave out the listener of the controllers.'}`,
      ].join('\n'),
    );
  }
  if (disputed.length > 0)
    files.context.complain(
      `Warning: the brokers differ in ${disputed.join(', ')}. ${newcomer.host} follows node ${node.id}`,
    );
  const content = `${headingOf(newcomer.host)}\n${node.textWith(changes).replace(/^# The node on .*\n/, '')}`;
  return { path: files.pathOf(`node-${newcomer.id}.properties`), content, isPrivate: true };
}

/** The addresses of a node that a newcomer needs too, by their key. */
function endPointsOf({ config }: FolderNode, isController: boolean): [string, readonly EndPoint[]][] {
  return [
    ['listeners', isController ? config.listeners : config.brokerListeners],
    [
      'advertised.listeners',
      [...config.advertisedListeners, ...(isController ? config.advertisedControllerListeners : [])],
    ],
    ['bootstrap.listeners', config.bootstrapListeners],
  ];
}

function identityFor(model: FolderNode, { id, host, rack }: Newcomer, isController: boolean): Values {
  const values: Values = new Map([
    ['node.id', `${id}`],
    ['broker.id', undefined],
    ['broker.rack', rack],
    ['process.roles', isController ? 'broker,controller' : 'broker'],
    [AUTO_JOIN, isController ? 'true' : undefined],
    ['cordoned.log.dirs', undefined],
  ]);
  for (const [key, endPoints] of endPointsOf(model, isController)) {
    const moved = endPoints.map(each => formatEndPoint(each.host === model.host ? { ...each, host } : each));
    if (moved.length > 0) values.set(key, moved.join());
  }
  const { metricsListener } = model.config;
  if (metricsListener?.host === model.host)
    values.set('metrics.listener', formatHostAndPort({ ...metricsListener, host }));
  return values;
}

/** The keys with an address that does not follow from the name of the machine, such as one in a second network. */
function keysWithOwnAddress(model: FolderNode, isController: boolean): string[] {
  const isOwn = ({ host }: { host: string }): boolean =>
    ![model.host, ''].includes(host) && !isWildcardHost(host) && !isLoopback(host);
  const { metricsListener } = model.config;
  return [
    ...endPointsOf(model, isController).flatMap(([key, endPoints]) => (endPoints.some(isOwn) ? [key] : [])),
    ...(metricsListener !== undefined && isOwn(metricsListener) ? ['metrics.listener'] : []),
  ];
}
