import { readMetaProperties } from '../../../broker/log/directories/meta-properties.ts';
import { type MetadataRecord, metadataRecord } from '../../../broker/metadata/records/metadata-record.ts';
import type { Logger } from '../../../common/base/logger.ts';
import { ToolError } from '../../../common/base/tool-error.ts';
import { randomUuid } from '../../../common/base/uuid.ts';
import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import type { Runtime } from '../../../common/runtime/runtime.ts';
import {
  SCRAM_ITERATIONS_MIN,
  saltedPassword,
  scramKeys,
  scramMechanism,
  scramSalt,
} from '../../../common/security/sasl/scram-credential.ts';
import { parseListedVoters } from '../format/format-arguments.ts';
import { refuseLostDirectories, refuseSecondCluster } from '../format/format-guard.ts';
import {
  directoriesOf,
  FormatError,
  formatStorage,
  type InitialVoters,
} from '../format/storage-formatter.ts';
import type { NodeContext } from '../node-context.ts';
import { type ContainerSetup, OWN_FILE } from './container-setup.ts';
import type { FirstUser } from './image-security.ts';
import type { Verdict } from '../format/quorum-survey.ts';
import { IMAGE_DEFAULT } from './settings.ts';

/**
 * Formats the directories of a container's node if all of them are empty, and the node is new. A controller asks the
 * other controllers first, and may wait for them: with an empty log it could help to elect a leader that lacks
 * committed metadata. Throws {@link ToolError} and `MetaPropertiesError`.
 */
export async function prepareVolume(
  context: NodeContext,
  logger: Logger,
  setup: ContainerSetup,
): Promise<void> {
  const { runtime } = context;
  const { config, clusterId: given } = setup;
  const directories = directoriesOf(config);
  const [formatted] = directories.flatMap(directory => readMetaProperties(runtime.disk, directory) ?? []);
  if (formatted !== undefined) {
    if (given !== undefined && given.name !== IMAGE_DEFAULT && given.value !== formatted.clusterId)
      logger.warn(`${given.name}: has no effect: the volume belongs to the cluster ${formatted.clusterId}`);
    return;
  }
  const nodes = [{ path: setup.settings.file?.name ?? OWN_FILE, overrides: [], config }];
  refuseLostDirectories(context, nodes);
  if (setup.format === 'never') {
    throw new ToolError(
      `${directories.join(', ')}: not formatted, and ODRADEK_FORMAT is never. If the node has run before, mount its ` +
        'volume. Otherwise start it once without that variable',
    );
  }
  if (given === undefined) refuseSecondCluster(context, nodes);

  const clusterId = given?.value ?? randomUuid(size => runtime.random.bytes(size));
  const initialVoters = await chooseVoters(runtime, logger, setup, clusterId);
  const credentials = setup.firstUsers.map(user => credentialOf(runtime, user));
  try {
    formatStorage(runtime, config, { clusterId, initialVoters, credentials, ignoreFormatted: true });
  } catch (error) {
    throw error instanceof FormatError ? new ToolError(error.message) : error;
  }
  logger.info('formatted new storage', { directories, clusterId });
}

async function chooseVoters(
  runtime: Runtime,
  logger: Logger,
  { config, initialControllers, format, clusterId: given }: ContainerSetup,
  clusterId: string,
): Promise<InitialVoters> {
  const isStatic = config.quorumVoters.length > 0;
  if (!config.processRoles.has('controller')) return { kind: isStatic ? 'fixed' : 'none' };
  if (isStatic && initialControllers !== undefined)
    logger.warn('KAFKA_INITIAL_CONTROLLERS: has no effect: controller.quorum.voters names the voters');
  // Without a cluster id, refuseSecondCluster has found no other controller.
  if (given === undefined) return { kind: isStatic ? 'fixed' : 'standalone' };

  const listed = isStatic || initialControllers === undefined ? [] : parseListedVoters(initialControllers);
  const voters = [...config.quorumVoters.map(each => ({ ...each, id: each.nodeId })), ...listed];
  const others =
    voters.length > 0 ? voters.filter(({ id }) => id !== config.nodeId) : config.quorumBootstrapServers;
  let verdict: Verdict = { kind: 'alone', peers: [] };
  if (others.length > 0) {
    const { surveyQuorum } = await import('../format/quorum-survey.ts');
    const hasFirstVoters = voters.length > 0;
    const advice = hasFirstVoters
      ? 'Start all controllers. To begin a new cluster without some of them, start once with ODRADEK_FORMAT=always'
      : 'Start all controllers. A new cluster also needs KAFKA_CONTROLLER_QUORUM_VOTERS or KAFKA_INITIAL_CONTROLLERS';
    const options = { hasFirstVoters, advice, ...(format === 'always' && { limitMs: 0 }) };
    verdict = await surveyQuorum(runtime, logger, config, others, options);
  }
  for (const peer of verdict.peers) {
    if (!('clusterId' in peer) || peer.clusterId === '' || peer.clusterId === clusterId) continue;
    throw new ToolError(
      `the controller at ${peer.address} belongs to the cluster ${peer.clusterId}, not to ${clusterId} of ` +
        `${given.name}, so nothing is formatted. Give all nodes the same CLUSTER_ID`,
    );
  }
  if (verdict.kind === 'known' && format !== 'always') throw knownVoterError(config, verdict);
  if (isStatic) return { kind: 'fixed' };
  // A new directory id keeps the node from voting until it is added again.
  if (verdict.kind === 'known') return { kind: 'none' };
  if (listed.length > 0)
    return listed.some(({ id }) => id === config.nodeId)
      ? { kind: 'listed', voters: listed }
      : { kind: 'none' };
  if (verdict.kind === 'new-quorum') {
    throw new ToolError(
      'all controllers of controller.quorum.bootstrap.servers are new, and nothing names the first voters. Give all of ' +
        'them KAFKA_CONTROLLER_QUORUM_VOTERS, or KAFKA_INITIAL_CONTROLLERS with id@host:port:directory for each',
    );
  }
  return { kind: verdict.kind === 'alone' ? 'standalone' : 'none' };
}

function knownVoterError(config: KafkaConfig, { peers }: Verdict): ToolError {
  const { address } = peers.find(({ kind }) => kind === 'witness')!;
  const again =
    config.quorumVoters.length > 0
      ? ` Then run 'odradek quorum add ${config.nodeId}' with -b, in case the voters were made dynamic.`
      : ` Then make it a voter again, in its container: 'odradek quorum remove ${config.nodeId}', 'odradek container ` +
        "configure /tmp/node.properties' and 'odradek quorum add -c /tmp/node.properties'. Give -b to both quorum commands.";
  return new ToolError(
    `${directoriesOf(config).join(', ')}: not formatted, but the controller at ${address} knows node ${config.nodeId} ` +
      'from an earlier start. A voter with an empty volume has forgotten its votes and can make the quorum lose ' +
      'metadata, so nothing is started.\nIf its volume is not mounted, mount it. If the volume is lost for good, check ' +
      "that 'odradek quorum describe' shows a leader, and start this node once with ODRADEK_FORMAT=always (in the Helm " +
      `chart: controllers.format=true).${again}\nTo begin the cluster anew, remove the volumes of all its nodes.`,
  );
}

function credentialOf({ random }: Runtime, user: FirstUser): MetadataRecord {
  const mechanism = scramMechanism(user.mechanism);
  if (mechanism === undefined) throw new ToolError(`${user.mechanism} is no mechanism of SCRAM`);
  const salt = scramSalt(size => random.bytes(size));
  const salted = saltedPassword(mechanism, user.password, salt, SCRAM_ITERATIONS_MIN);
  const keys = scramKeys(mechanism, salted, salt, SCRAM_ITERATIONS_MIN);
  return metadataRecord('UserScramCredentialRecord', { name: user.name, mechanism: mechanism.type, ...keys });
}
