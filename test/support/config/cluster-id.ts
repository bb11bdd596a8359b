import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ClusterNode } from '../processes/cluster-process.ts';

export function clusterIdOf({ process }: ClusterNode): string {
  return /^cluster\.id=(.*)$/m.exec(
    readFileSync(join(process.dataDirectory, 'meta.properties'), 'utf8'),
  )![1]!;
}
