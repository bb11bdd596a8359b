import type { KafkaConfig } from '../../common/config/kafka-config.ts';
import type { Disk } from '../../common/runtime/runtime.ts';
import { MetaPropertiesError, readMetaProperties } from '../log/directories/meta-properties.ts';
import { findUnownedData } from './unowned-data.ts';

/** The directory in /tmp, if the node keeps data there only because its configuration names no other. */
export function defaultLogDirOf(config: KafkaConfig): string | undefined {
  const [directory] = config.logDirs;
  const holdsData = config.processRoles.has('broker') || config.metadataLogDir === directory;
  return config.hasDefaultLogDirs && holdsData ? directory : undefined;
}

/** Throws {@link MetaPropertiesError} if a format would begin to keep the node's data in the default directory. */
export function refuseDefaultLogDir(disk: Disk, config: KafkaConfig): void {
  const directory = defaultLogDirOf(config);
  if (directory === undefined) return;
  if ((readMetaProperties(disk, directory) ?? findUnownedData(disk, directory)) !== undefined) return;
  throw new MetaPropertiesError(
    `log.dirs is not set, and a reboot may empty its default, ${directory}, so nothing was formatted. Set log.dirs ` +
      `to a directory that lasts, as in log.dirs=/var/lib/odradek/data. For data that may be lost, set log.dirs=${directory}`,
  );
}
