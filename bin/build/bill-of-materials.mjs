/* The CycloneDX list of a release. `npm sbom` writes it, and the parts that npm cannot see are added. */
import { ReleaseError, run, sha256 } from './release-parts.mjs';

const PRODUCT = 'odradek';

const withVersion = (name, version) => (version === undefined ? name : `${name}@${version}`);
const referenceOf = ({ type, name, version }) =>
  withVersion(type === 'npm' ? name : `pkg:${type}/${name}`, version);

function componentOf(part, locked) {
  const { type, name, version, license, noticeFile } = part;
  const reference = referenceOf(part);
  const component =
    type === 'npm'
      ? locked.find(each => each['bom-ref'] === reference)
      : {
          'bom-ref': reference,
          type: 'library',
          name,
          version,
          purl: reference,
          licenses: [{ expression: license }],
        };
  if (component === undefined)
    throw new ReleaseError(`${reference} is not in package-lock.json. Run 'npm ci', and build again.`);
  return { ...component, scope: 'required', properties: [{ name: 'odradek:notice', value: noticeFile }] };
}

const nodeComponent = ({ version, origin, binary }) => ({
  'bom-ref': 'node',
  type: 'application',
  name: 'node',
  version,
  description: `Node ${version} from ${origin}`,
  purl: `pkg:generic/node@${version}`,
  cpe: `cpe:2.3:a:nodejs:node.js:${version}:*:*:*:*:*:*:*`,
  hashes: [{ alg: 'SHA-256', content: sha256(binary) }],
  licenses: [{ license: { id: 'MIT' } }],
  properties: [{ name: 'odradek:notice', value: 'LICENSE-node' }],
});

/** Returns the list as JSON, for the results of `shippedParts` and `releaseNode`. */
export function billOfMaterials(parts, node, version) {
  // The console's page is made from packages for development.
  const flags = ['--sbom-format=cyclonedx', '--sbom-type=application', '--include=dev', '--include=optional'];
  const bill = JSON.parse(run('npm', ['sbom', '--package-lock-only', ...flags]));
  const components = new Map([
    ['node', nodeComponent(node)],
    ...parts.map(part => [referenceOf(part), componentOf(part, bill.components)]),
  ]);
  const product = bill.metadata.component;
  const edges = new Map(bill.dependencies.map(({ ref, dependsOn }) => [ref, dependsOn]));
  edges.set(PRODUCT, ['node', ...edges.get(product['bom-ref'])]);
  for (const part of parts)
    if (part.type !== 'npm') edges.get(part.within ?? PRODUCT).push(referenceOf(part));
  const dependencies = [...edges]
    .filter(([ref]) => ref === PRODUCT || components.has(ref))
    .map(([ref, others]) => ({ ref, dependsOn: [...new Set(others)].filter(each => components.has(each)) }));

  // Without npm's time and serial number, the same sources give the same list.
  const { $schema, bomFormat, specVersion } = bill;
  const purl = `pkg:generic/${PRODUCT}@${encodeURIComponent(version)}`;
  const component = { ...product, 'bom-ref': PRODUCT, name: PRODUCT, version, purl };
  const head = {
    $schema,
    bomFormat,
    specVersion,
    version: 1,
    metadata: { tools: bill.metadata.tools, component },
  };
  return `${JSON.stringify({ ...head, components: [...components.values()], dependencies }, null, 2)}\n`;
}
