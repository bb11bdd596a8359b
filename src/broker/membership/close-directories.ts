import { join } from 'node:path';
import type { Logger } from '../../common/base/logger.ts';
import type { KafkaConfig } from '../../common/config/kafka-config.ts';
import type { Disk } from '../../common/runtime/runtime.ts';
import { listDirectory } from '../log/disk/list-directory.ts';

/**
 * Closes the directories of a node to other users. The operator, Apache Kafka or an earlier release may have made them
 * and their files readable by all. It never rejects.
 */
export async function closeDirectories(disk: Disk, logger: Logger, config: KafkaConfig): Promise<void> {
  if (disk.closeToOthers === undefined) return;
  const close = async (directory: string): Promise<void> => {
    if (await disk.closeToOthers!(directory)) return;
    // The root of a volume often has another owner, and the folders in it are the node's.
    const open: string[] = [];
    for (const { name } of await listDirectory(disk, directory).catch(() => []))
      if (name !== 'lost+found' && !(await disk.closeToOthers!(join(directory, name)))) open.push(name);
    if (open.length === 0) return;
    logger.warn('other users may read files of a log directory, and the node cannot change that', {
      directory,
      example: open[0],
      advice: 'run chmod o= on the directory as its owner, when the node is that owner or in its group',
    });
  };
  await Promise.all([...new Set([config.metadataLogDir, ...config.logDirs])].map(close));
}
