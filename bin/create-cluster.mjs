/*
 * The package for `import`. It is not in dist/, so that it can explain why dist/ is missing. A static import would fail
 * before the check, and with an `await` at the top level no module that imports the package could be `require`d.
 */
import { requireBuilt } from './not-built.cjs';

requireBuilt();

export async function createCluster(options) {
  return (await import('../dist/cluster/create-cluster.js')).createCluster(options);
}
