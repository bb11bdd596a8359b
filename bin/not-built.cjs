const { unsupportedNode } = require('./node-version.cjs');

const NOT_BUILT = `this installation of odradek is not built.
A package from a git URL is built by a script, and scripts were turned off (--ignore-scripts).
Install it again with them:
  npm uninstall odradek && npm install --ignore-scripts=false --allow-git=root git+URL
Or make a tarball, which needs no scripts when it is installed:
  git clone URL odradek && (cd odradek && npm pack --ignore-scripts=false)
  npm install --ignore-scripts ./odradek/odradek-*.tgz
In a clone of the repository, run 'npm run build'.`;

function isBuilt() {
  return require('node:fs').existsSync(`${__dirname}/../dist/cluster/create-cluster.js`);
}

/**
 * Throws an error that says what to do if this Node is not supported or the package lacks dist/. It has no stack, which
 * would hide the advice.
 */
function requireBuilt() {
  const refusal = unsupportedNode();
  if (refusal === undefined && isBuilt()) return;
  const message = refusal === undefined ? NOT_BUILT : `odradek: ${refusal}`;
  throw Object.assign(new Error(message), { stack: `Error: ${message}` });
}

module.exports = { isBuilt, NOT_BUILT, requireBuilt };
