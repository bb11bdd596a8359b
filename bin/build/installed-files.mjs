/* The files that the packages and the executable have in common. */
import { billOfMaterials } from './bill-of-materials.mjs';
import { programFiles, read } from './release-parts.mjs';
import { shippedParts } from './shipped-parts.mjs';

/** The program, Node's license and the list of all parts, as pairs of a path and its contents. */
export function installedFiles(arch, version, node) {
  const files = programFiles(arch);
  const { build } = JSON.parse(read('dist/build.json'));
  const bill = billOfMaterials(shippedParts(new Map(files)), node, `${version}+${build}`);
  return [['LICENSE-node', node.license], ...files, ['sbom.cdx.json', Buffer.from(bill)]];
}
