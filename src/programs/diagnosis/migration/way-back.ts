import { FeatureName } from '../../../broker/metadata/features.ts';
import { askApiVersions } from '../../../common/client/admin/features.ts';
import { askForLogDirs } from '../../../common/client/admin/log-dirs.ts';
import { type ClusterClient, topLevel } from '../../../common/client/cluster/cluster-client.ts';
import { describeCluster } from '../../../common/client/cluster/cluster-nodes.ts';
import { Errors, errorCodeOf } from '../../../common/protocol/errors.ts';
import { DESCRIBE_MIRRORS } from '../../../common/protocol/messages/30008-describe-mirrors.ts';
import { someOf } from '../some-of.ts';
import type { SurveyedNode } from './migration-survey.ts';
import { releaseOf } from './node-software.ts';
import { type Obstacle, obstacleOf } from '../obstacle.ts';

/** Apache Kafka 3.6.1 is the first to know `-stray`. Feature levels do not tell it from 3.6.0. */
const WITHOUT_STRAYS = /^3\.[0-6]$/;

/** Lists the reasons why Apache Kafka would fail to start as node `id`. */
export async function obstaclesToGoBack(
  client: ClusterClient,
  nodes: readonly SurveyedNode[],
  id: number,
): Promise<Obstacle[]> {
  return [...(await mirrorObstacles(client)), ...(await diskObstacles(client, nodes, id))];
}

/** A promoted mirror counts too, until it is deleted. */
async function mirrorObstacles(client: ClusterClient): Promise<Obstacle[]> {
  try {
    const { mirrors } = await client.ask('list the mirrors', DESCRIBE_MIRRORS, { isBrief: true }, topLevel);
    return mirrors.map(({ name }) => ({
      kind: 'wait',
      reason: `Apache Kafka cannot join the cluster while it has the mirror ${name}. Promote the mirror if you need its topics, and run 'odradek mirror delete ${name}'`,
      names: [name],
    }));
  } catch (error) {
    // A cluster has no mirror while one of its brokers does not know them.
    return errorCodeOf(error) === Errors.UNSUPPORTED_VERSION ? [] : [obstacleOf(error)];
  }
}

/** Apache Kafka parses the name of every directory in `log.dirs`. A broker that is down cannot be asked. */
async function diskObstacles(
  client: ClusterClient,
  nodes: readonly SurveyedNode[],
  id: number,
): Promise<Obstacle[]> {
  const node = nodes.find(each => each.id === id);
  if (node?.broker !== 'running' || node.software?.product !== 'odradek') return [];
  try {
    const broker = (await describeCluster(client)).brokers.find(each => each.id === id);
    if (broker === undefined)
      return [{ kind: 'wait', reason: `broker ${id} is no longer listed`, names: [] }];
    const { unusedDirectories } = await askForLogDirs(client, broker, { withUnusedDirectories: true });
    const { finalizedFeatures } = await askApiVersions(client);
    const level = finalizedFeatures.find(
      ({ name }) => name === FeatureName.METADATA_VERSION,
    )?.maxVersionLevel;
    return directoryObstacles(id, unusedDirectories ?? [], mayLackStrays(level ?? 0, nodes));
  } catch (error) {
    return [obstacleOf(error)];
  }
}

/**
 * Whether the Apache Kafka of the way back may be older than 3.6.1. It must support `metadata.version` at `level`, and
 * is taken to be the one that other nodes run.
 */
export function mayLackStrays(level: number, nodes: readonly SurveyedNode[]): boolean {
  const isOld = (release: string | null): boolean => release === null || WITHOUT_STRAYS.test(release);
  const running = nodes.flatMap(({ software }) =>
    software?.product === 'apache-kafka' ? [software.version] : [],
  );
  return isOld(releaseOf(level)) && (running.length === 0 || running.some(isOld));
}

function directoryObstacles(id: number, paths: readonly string[], isOld: boolean): Obstacle[] {
  const obstacles: Obstacle[] = [];
  const failure = `Apache Kafka before 3.6.1 does not start with directories whose names end in -stray`;
  const strays = paths.filter(isStray);
  const others = paths.filter(path => !isStray(path));
  if (isOld && strays.length > 0) {
    const reason = `${failure}, and broker ${id} has ${someOf(strays)}. Unless you go back to a later version, move them out of log.dirs`;
    obstacles.push({ kind: 'unknown', reason, names: strays });
  }
  if (others.length > 0) {
    const reason = `Apache Kafka does not start with directories in log.dirs that are no partitions, and broker ${id} has ${someOf(others)}. Move them elsewhere`;
    obstacles.push({ kind: 'wait', reason, names: others });
  }
  return obstacles;
}

function isStray(path: string): boolean {
  return /-\d+\.[0-9a-zA-Z]+-stray$/.test(path);
}
