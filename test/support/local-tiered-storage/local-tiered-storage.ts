import { join } from 'node:path';
import { fetchWithMaven } from '../apache-kafka/apache-kafka.ts';
import { projectRoot, toolsDirectory } from '../checkout/project.ts';

const VERSION = '4.4.0';

/** Fetches the jar with LocalTieredStorage, the store of Apache Kafka's own tests. Returns its path. */
export async function localTieredStorageJar(): Promise<string> {
  const pom = join(projectRoot, 'test/support/local-tiered-storage/pom.xml');
  const folder = await fetchWithMaven(
    pom,
    'broker.version',
    VERSION,
    join(toolsDirectory, 'local-tiered-storage', VERSION),
  );
  return join(folder, `kafka-storage-${VERSION}-test-fixtures.jar`);
}

/** The properties with which Apache Kafka and Odradek alike keep their tier in `directory`, which must exist. */
export async function localTieredProperties(directory: string): Promise<Record<string, string>> {
  return {
    'remote.log.storage.system.enable': 'true',
    'remote.log.storage.manager.class.name': 'org.apache.kafka.server.log.remote.storage.LocalTieredStorage',
    'remote.log.storage.manager.class.path': await localTieredStorageJar(),
    'remote.log.metadata.manager.listener.name': 'PLAINTEXT',
    'rsm.config.dir': directory,
    'rlmm.config.remote.log.metadata.topic.num.partitions': '3',
    'rlmm.config.remote.log.metadata.topic.replication.factor': '1',
    'rlmm.config.remote.log.metadata.topic.min.isr': '1',
  };
}
