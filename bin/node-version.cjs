/*
 * The bundle requires ES modules, which Node can do from 20.19 and from 22.12 on. Node 12 must be able to parse this
 * file and the files of bin/ that call it, so they have no `?.`, no `??` and no `await` at the top level.
 */

/** Returns a line that names the supported versions, or `undefined` if this Node is one of them. */
function unsupportedNode() {
  const { node, bun, deno } = process.versions;
  const [major, minor] = node.split('.').map(Number);
  if (major > 22 || (major === 22 && minor >= 12) || (major === 20 && minor >= 19) || bun || deno)
    return undefined;
  return `Node ${node} is not supported. Use Node 22.12 or later, or Node 20 from 20.19 on.`;
}

module.exports = { unsupportedNode };
