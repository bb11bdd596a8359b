const { existsSync } = require('node:fs');
const { join } = require('node:path');

const NOT_BUILT = `this installation of odradek is not built.
A package from a git URL is built by a script, and scripts were turned off (--ignore-scripts).
Install it again with them:
  npm uninstall odradek && npm install --ignore-scripts=false git+URL
Or make a tarball, which needs no scripts when it is installed:
  git clone URL odradek && (cd odradek && npm pack --ignore-scripts=false)
  npm install --ignore-scripts ./odradek/odradek-*.tgz
In a clone of the repository, run 'npm run build'.`;

function isBuilt() {
  return existsSync(join(__dirname, '..', 'dist', 'cluster', 'create-cluster.js'));
}

/** Throws an error that says what to do if the package lacks dist/. It has no stack, which would hide the advice. */
function requireBuilt() {
  if (!isBuilt()) throw Object.assign(new Error(NOT_BUILT), { stack: `Error: ${NOT_BUILT}` });
}

module.exports = { isBuilt, NOT_BUILT, requireBuilt };
