/* The package for `import`. */
export { createCluster } from './create-cluster.cjs';
