/*
 * What `require('odradek')` gives: the ES module itself, which Node's `require` reads. In a test of Jest neither
 * `require` nor `import()` reads ES modules, but a script that runs in the main context has the `import()` of Node.
 */
const url: typeof import('node:url') = require('node:url');
const vm: typeof import('node:vm') = require('node:vm');

try {
  module.exports = require('./create-cluster.js');
} catch {
  // Where the module itself is broken, the call says why.
  exports.createCluster = async (options: unknown): Promise<unknown> => {
    const importModule = new vm.Script('url => import(url)', {
      importModuleDynamically: vm.constants.USE_MAIN_CONTEXT_DEFAULT_LOADER,
    }).runInThisContext();
    const odradek = await importModule(url.pathToFileURL(`${__dirname}/create-cluster.js`).href);
    return odradek.createCluster(options);
  };
}
