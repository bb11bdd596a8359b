/*
 * Node 12 must be able to parse this file and the files of bin/ that call it, so they have no `?.`, no `??` and no
 * `await` at the top level.
 */

/** Returns a line that names the supported versions, or `undefined` if this Node is one of them. */
function unsupportedNode() {
  const { node, bun, deno } = process.versions;
  const [major, minor] = node.split('.').map(Number);
  if (major > 26 || (major === 26 && minor >= 8) || bun || deno) return undefined;
  return `Node ${node} is not supported. Use Node 26.8 or later.`;
}

module.exports = { unsupportedNode };
