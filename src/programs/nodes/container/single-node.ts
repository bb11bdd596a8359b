import { join } from 'node:path';
import { readMetaProperties } from '../../../broker/log/directories/meta-properties.ts';
import { METADATA_DIRECTORY, QUORUM_STATE_FILE } from '../../../broker/server/quorum/metadata-log-names.ts';
import { ToolError } from '../../../common/base/tool-error.ts';
import type { Disk } from '../../../common/runtime/runtime.ts';
import { IMAGE_DEFAULT, type Settings } from './settings.ts';

const CONTROLLER_PORT = 9093;

/**
 * Makes a node without `process.roles` its own controller: it adds the keys that are missing for that. `directory`
 * holds the node's metadata log. Throws {@link ToolError} for a broker that seems to be one of several with ZooKeeper.
 */
export function completeSingleNode(disk: Disk, settings: Settings, directory: string): void {
  refuseZookeeperCluster(settings);
  settings.set('process.roles', 'broker,controller', IMAGE_DEFAULT);
  // With ZooKeeper, a `broker.id` of -1 asks for any id.
  const wantsAnyId = settings.get('broker.id') === '-1';
  const givenId = settings.get('node.id') ?? (wantsAnyId ? undefined : settings.get('broker.id'));
  const id = givenId ?? String(readMetaProperties(disk, directory)?.nodeId ?? 1);
  if (wantsAnyId) settings.set('broker.id', id, IMAGE_DEFAULT);
  settings.setIfMissing('node.id', id);
  settings.setIfMissing('controller.listener.names', 'CONTROLLER');
  const name = settings.controllerListenerName;
  if (settings.get('controller.quorum.voters') ?? settings.get('controller.quorum.bootstrap.servers')) return;

  const append = (key: string, value: string): void =>
    settings.set(key, [...settings.list(key), value].join(','), settings.originOf(key) ?? IMAGE_DEFAULT);
  if (name !== undefined && !settings.listenerNames.includes(name)) {
    let port = CONTROLLER_PORT;
    while (settings.list('listeners').some(each => each.endsWith(`:${port}`))) port++;
    append('listeners', `${name}://localhost:${port}`);
    const protocols = settings.list('listener.security.protocol.map');
    if (protocols.length > 0 && !protocols.some(each => each.toUpperCase().startsWith(`${name}:`)))
      append('listener.security.protocol.map', `${name}:PLAINTEXT`);
  }
  const listener = settings.list('listeners').find(each => each.toUpperCase().startsWith(`${name}:`)) ?? '';
  const address = listener.replace(/^.*:\/\//, '').replace(/^(0\.0\.0\.0)?:/, 'localhost:');
  if (hasStaticVoters(disk, directory))
    settings.set('controller.quorum.voters', `${id}@${address}`, IMAGE_DEFAULT);
  else settings.set('controller.quorum.bootstrap.servers', address, IMAGE_DEFAULT);
}

/** Whether the voters of a metadata log came from a configuration, as in the other images. */
function hasStaticVoters(disk: Disk, directory: string): boolean {
  const path = join(directory, METADATA_DIRECTORY, QUORUM_STATE_FILE);
  return disk.statSync(path) !== undefined && /"data_version":\s*0/.test(disk.readFileSync(path).toString());
}

/** Each broker of such a cluster would become a cluster by itself. */
function refuseZookeeperCluster(settings: Settings): void {
  if (settings.get('zookeeper.connect') === undefined) return;
  const key = ['broker.id', 'default.replication.factor', 'offsets.topic.replication.factor'].find(
    each => Number(settings.get(each)) > 1,
  );
  if (key === undefined) return;
  throw new ToolError(
    `${settings.originOf(key) ?? key} is above 1, so this seems to be one of several brokers that meet through ` +
      'ZooKeeper, which Odradek does not use. Give each of them KAFKA_PROCESS_ROLES, KAFKA_CONTROLLER_QUORUM_VOTERS ' +
      'and a listener for controllers, as docs/operators/CONTAINERS.md shows. If it is the only broker, remove ' +
      (settings.originOf('zookeeper.connect') ?? 'zookeeper.connect'),
  );
}
