/*
 * The package for `require`. It is not in dist/, so that it can explain why dist/ is missing.
 *
 * Jest and the vm pools of vitest run this file in a context of node:vm, with a loader of their own. The brokers cannot
 * run there: that loader imports packages and users' modules differently, and the errors and buffers of Node's modules
 * are no instances of that context's classes. So the brokers are always loaded by Node itself, in the main context.
 */
require('./not-built.cjs').requireBuilt();

const { runInThisContext } = require('node:vm');

exports.createCluster = async function createCluster(options) {
  // Test runners replace `process` and `createRequire` in their contexts.
  const { createRequire } = runInThisContext('process').getBuiltinModule('node:module');
  return await createRequire(__filename)('../dist/bundle/create-cluster.cjs').createCluster(options);
};
