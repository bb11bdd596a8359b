import { join } from 'node:path';
import { readMetaProperties } from '../../../broker/log/directories/meta-properties.ts';
import { METADATA_DIRECTORY, QUORUM_STATE_FILE } from '../../../broker/quorum/metadata-log-names.ts';
import type { Disk, Runtime } from '../../../common/runtime/runtime.ts';
import { secureOwnController } from './image-security.ts';
import { IMAGE_DEFAULT, type Settings } from './settings.ts';
import { hasZookeeperAuthorizer } from './zookeeper-settings.ts';

const CONTROLLER_PORT = 9093;

/**
 * Makes a node without `process.roles` its own controller: it adds the keys that are missing for that. `directory`
 * holds the node's metadata log.
 */
export function completeSingleNode(runtime: Runtime, settings: Settings, directory: string): void {
  const { disk } = runtime;
  settings.set('process.roles', 'broker,controller', IMAGE_DEFAULT);
  // With ZooKeeper, a `broker.id` of -1 asks for any id.
  const wantsAnyId = settings.get('broker.id') === '-1';
  const givenId = settings.get('node.id') ?? (wantsAnyId ? undefined : settings.get('broker.id'));
  const id = givenId ?? String(readMetaProperties(disk, directory)?.nodeId ?? 1);
  if (wantsAnyId) settings.set('broker.id', id, IMAGE_DEFAULT);
  settings.setIfMissing('node.id', id);
  settings.setIfMissing('controller.listener.names', 'CONTROLLER');
  const name = settings.controllerListenerName;
  const quorum = [
    ...settings.list('controller.quorum.voters'),
    ...settings.list('controller.quorum.bootstrap.servers'),
  ];
  if (quorum.length === 0) addQuorum(disk, settings, directory, id);
  // The ACLs and super users of a configuration with ZooKeeper give no permissions at a controller.
  const needsLogin = hasZookeeperAuthorizer(settings) && quorum.length <= 1;
  if (needsLogin && name !== undefined && !settings.listenersWith(/SSL|SASL/).includes(name))
    secureOwnController(runtime, settings, name);
}

/** Makes the node its only voter, with a listener on loopback if it has none for controllers. */
function addQuorum(disk: Disk, settings: Settings, directory: string, id: string): void {
  const name = settings.controllerListenerName;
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
