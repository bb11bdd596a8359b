import { basename, join } from 'node:path';
import { hasBackupKey } from '../../../broker/backup/format/backup-key.ts';
import { parsePropertiesFile } from '../../../common/config/properties/properties-file.ts';
import { saslCredentialsOf } from '../../../common/config/login/sasl-config.ts';
import { clusterFormatArguments, FORMAT_ARGUMENTS_FILE } from '../format/format-arguments.ts';
import { loadConfig } from '../configuration-files.ts';
import { readPropertiesText, type NodeContext } from '../node-context.ts';
import { ToolError } from '../../../common/base/tool-error.ts';
import { FolderAuthority } from './folder-authority.ts';
import { UNKNOWN_VALUE } from './folder-node.ts';
import { securedConfiguration, whyNotSecurable } from './secured-configuration.ts';
import { SecuredDirectory } from './secured-directory.ts';
import { AUTHORITY_FILE } from './secured-files.ts';
import { checkedConfiguration, hostsOf, sharedFilesOf } from './security-init.ts';
import { writeFolder } from './write-folder.ts';

const AUTO_JOIN = 'controller.quorum.auto.join.enable';

/** Makes the certificate and the configuration of one more node. Throws {@link ToolError}. */
export async function addNode(context: NodeContext, source: string, directory: string): Promise<void> {
  const secured = SecuredDirectory.read(context, directory);
  const { config } = loadConfig(context, source);
  const text = readPropertiesText(context, source);
  const file = parsePropertiesFile(source, Buffer.from(text));
  const problem = whyNotSecurable(file, config);
  if (problem !== undefined) throw new ToolError(`${source}: ${problem}`);
  const { nodes, hasBundles } = secured;
  const sameId = nodes.find(({ id }) => id === config.nodeId);
  if (sameId !== undefined) {
    throw new ToolError(`${source}: ${sameId.configuration} is already of node ${config.nodeId}`);
  }
  const [other] = secured.brokers;
  const nodeLogin = other && saslCredentialsOf(other.config, other.config.interBrokerListenerName);
  if (
    other === undefined ||
    nodeLogin === undefined ||
    [nodeLogin.user, nodeLogin.password].includes(UNKNOWN_VALUE)
  ) {
    throw new ToolError(`${directory}: no broker in it says how brokers log in to each other`);
  }

  const name = `node-${config.nodeId}`;
  const hosts = hostsOf(config);
  const keyStore = join(directory, `${name}.pem`);
  const configuration = join(directory, `${name}.properties`);
  // In a dynamic quorum, a new controller adds itself to the voters.
  const isNewVoter = config.processRoles.has('controller') && config.quorumVoters.length === 0;
  const joins = isNewVoter && !config.isSet(AUTO_JOIN) ? `${AUTO_JOIN}=true\n` : '';
  const content = `${securedConfiguration(text, file, config, {
    ...{ keyStore, trustStore: join(directory, AUTHORITY_FILE), nodeLogin, adminUser: 'admin' },
    logDirectory: undefined,
    superUsers: other.config.optionalString('super.users') ?? undefined,
  })}${joins}`;
  const checked = checkedConfiguration(context, source, content);
  const names = ({ interBrokerListenerName, controllerListenerNames }: typeof checked): string =>
    `inter.broker.listener.name=${interBrokerListenerName} and controller.listener.names=${controllerListenerNames[0]}`;
  if (names(checked) !== names(other.config)) {
    throw new ToolError(
      `${source}: it would have ${names(checked)}, but the other nodes have ${names(other.config)}: use the same names`,
    );
  }
  if (checked.processRoles.has('broker') && hasBackupKey(other.config) && !hasBackupKey(checked)) {
    context.complain(
      `${source}: the other brokers make a backup, and this one would leave out the partitions that it leads. Copy ` +
        `the keys backup.* and remote.log.* from ${other.configuration} to ${configuration}`,
    );
  }
  const authority = new FolderAuthority(secured.files);
  if (secured.files.has(`${name}.pem`) && authority.issuedIn(`${name}.pem`) === undefined)
    throw new ToolError(`${keyStore} is there already, and is not overwritten. Move it away`);
  const next = secured.with([
    authority.keyStoreFor(`${name}.pem`, hosts),
    { path: configuration, content, isPrivate: true },
  ]);
  await writeFolder(next);

  const lines = [
    `Made for node ${config.nodeId}:`,
    `  ${keyStore}: its private key, with a certificate for ${hosts.join(', ')}`,
    `  ${configuration}: its configuration`,
    '',
  ];
  if (hasBundles) {
    const { bundlePath } = next.nodes.find(({ id }) => id === config.nodeId)!;
    lines.push('Next, on its machine:', `  sudo odradek node install ${basename(bundlePath)}`);
  } else {
    const options = [
      ...(isNewVoter ? ['--no-initial-controllers'] : []),
      ...(clusterFormatArguments(context, directory)?.clusterId === undefined
        ? ['--cluster-id CLUSTER-ID']
        : []),
    ];
    const shared = sharedFilesOf(next.files, config.nodeId);
    lines.push(
      `Next, on its machine, with these two files, ${shared.join(', ')} and ${FORMAT_ARGUMENTS_FILE} in ${directory}:`,
      `  odradek storage format ${[...options, `-c ${configuration}`].join(' ')} @${join(directory, FORMAT_ARGUMENTS_FILE)}`,
      `  odradek server start ${configuration}`,
    );
  }
  if (isNewVoter) lines.push('', 'It joins the voters of the metadata quorum by itself.');
  for (const line of lines) context.print(line);
}
