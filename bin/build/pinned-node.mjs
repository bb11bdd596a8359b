/*
 * Fetches the Node that the packages ship, and prints the folder of its binary. The checks and the bench put it first
 * in PATH.
 */
import { dirname } from 'node:path';
import { fetchPinnedNode, NODE_OF_PACKAGES } from './release-node.mjs';

if (process.platform === 'linux') {
  process.stdout.write(`${dirname(fetchPinnedNode(NODE_OF_PACKAGES, process.arch).binary)}\n`);
} else {
  process.stderr.write(`odradek: the packages' Node is for Linux, so this runs on Node ${process.version}\n`);
  process.stdout.write(`${dirname(process.execPath)}\n`);
}
