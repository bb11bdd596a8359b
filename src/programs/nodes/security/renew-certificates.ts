import type { X509Certificate } from 'node:crypto';
import { groupBy } from '../../../common/base/collections/lists.ts';
import { ToolError } from '../../../common/base/tool-error.ts';
import { randomUuid } from '../../../common/base/uuid.ts';
import { createAuthority } from '../../../common/security/tls/certificate-authority.ts';
import { valuesOf } from '../bundle/named-files.ts';
import type { NodeContext } from '../node-context.ts';
import { certificatesOf, FolderAuthority, pemText } from './folder-authority.ts';
import type { FolderFiles } from './folder-files.ts';
import type { FolderNode } from './folder-node.ts';
import { SecuredDirectory } from './secured-directory.ts';
import { ADMIN_FILE, AUTHORITY_FILE, AUTHORITY_KEY_FILE, type NewFile } from './secured-files.ts';
import { AUTHORITY_DAYS, hostsOf } from './security-init.ts';
import { writeFolder } from './write-folder.ts';

/** The longest time that a running node takes to load a changed key store. */
const RELOAD_SECONDS = 10;
const FOR_CLIENTS = `Give ${AUTHORITY_FILE} to all clients, and replace your copies of ${ADMIN_FILE}.`;
const CERTIFICATE_KEY = /ssl\.keystore\.(location|certificate\.chain)$/;

/** A key store of the folder that the cluster's authority renews. */
interface OwnStore {
  readonly name: string;
  readonly nodes: readonly FolderNode[];
  /** `undefined` if the file is missing. */
  readonly certificate: X509Certificate | undefined;
}

/** Gives nodes new keys and certificates of the current authority: all nodes, or the ones with `ids`. */
export async function renewNodes(
  context: NodeContext,
  directory: string,
  ids: readonly number[],
): Promise<void> {
  const secured = SecuredDirectory.read(context, directory);
  const { nodes, files } = secured;
  const unknown = ids.find(id => !nodes.some(node => node.id === id));
  if (unknown !== undefined) {
    throw new ToolError(
      `${directory}: there is no node ${unknown}; there are ${nodes.map(({ id }) => id).join(', ')}`,
    );
  }
  const authority = new FolderAuthority(files);
  if (hasExpired(context, authority))
    throw new ToolError(
      `the authority has expired. Make a new one: odradek security renew --new-authority --directory ${directory}`,
    );
  const isChosen = ({ id }: FolderNode): boolean => ids.length === 0 || ids.includes(id);
  const chosen = ownStores(secured).filter(store => store.nodes.some(isChosen));
  const others = nodes.filter(isChosen).flatMap(node => otherCertificates(files, node, chosen));
  const notRenewed = [
    "These certificates are not from this cluster's authority, and stay as they are:",
    ...others.map(line => `  ${line}`),
    `Get new ones from their issuer, and put them in the place of the old ones.${secured.hasBundles ? " Then run 'odradek cluster bundle'." : ''}`,
  ];
  if (chosen.length === 0) throw new ToolError(`nothing was renewed. ${notRenewed.join('\n')}`);
  const renewed = withRenewed(secured, chosen);
  await writeFolder(renewed);
  context.print('New private keys and certificates:');
  for (const store of chosen) {
    const [certificate] = certificatesOf(renewed.files, store.name);
    context.print(
      `  ${files.pathOf(store.name)}: node ${idsOf([store])}, valid until ${certificate!.validTo}`,
    );
  }
  if (others.length > 0) for (const line of ['', ...notRenewed]) context.print(line);
  const left = outdatedStores(renewed);
  printNext(context, [
    handOut(secured, 'Copy each file to the machine of its node, over the old one.'),
    `A running node uses it for new connections after ${RELOAD_SECONDS} seconds; its log says so. No restart is needed.`,
    ...(left.length > 0
      ? [`Do the same for nodes ${idsOf(left)}: they have certificates of the old authority.`]
      : []),
    ...(left.length === 0 && authority.earlier.length > 0
      ? [
          'Then end the trust in the old authority:',
          `  odradek security renew --drop-old-authority --directory ${directory}`,
        ]
      : []),
  ]);
}

/** A node's usual file counts also if its configuration names a copy on the machine, and is made anew if it is lost. */
function ownStores({ nodes, files }: SecuredDirectory): OwnStore[] {
  const authority = new FolderAuthority(files);
  const uses = nodes.flatMap(node => {
    const usual = `node-${node.id}.pem`;
    const named = node.carried
      .filter(({ key }) => key.endsWith('ssl.keystore.location'))
      .map(({ source }) => source);
    const isLost = (name: string): boolean => name === usual && named.includes(name) && !files.has(name);
    const own = [...new Set([usual, ...named])].filter(name => isLost(name) || authority.issuedIn(name));
    return own.map(name => ({ name, node }));
  });
  return Array.from(
    groupBy(
      uses,
      ({ name }) => name,
      ({ node }) => node,
    ),
    ([name, users]) => ({ name, nodes: users, certificate: authority.issuedIn(name) }),
  );
}

/** A certificate keeps its names, because running nodes and clients use them until they get their new settings. */
function withRenewed(secured: SecuredDirectory, stores: readonly OwnStore[]): SecuredDirectory {
  const authority = new FolderAuthority(secured.files);
  return secured.with(
    stores.map(({ name, nodes, certificate }) => {
      const had = (certificate?.subjectAltName?.split(', ') ?? []).flatMap(
        each => /^(?:DNS|IP Address):(.*)$/.exec(each)?.[1] ?? [],
      );
      const isNew = (host: string): boolean =>
        host.includes(':') ? !certificate?.checkIP(host) : !had.includes(host);
      return authority.keyStoreFor(name, [
        ...had,
        ...new Set(nodes.flatMap(({ config }) => hostsOf(config)).filter(isNew)),
      ]);
    }),
  );
}

/** Describes each certificate of a node that is not in `own`. */
function otherCertificates(files: FolderFiles, node: FolderNode, own: readonly OwnStore[]): string[] {
  return [...valuesOf(node.file)].flatMap(([key, value]) => {
    if (!CERTIFICATE_KEY.test(key) || value === '') return [];
    const source = node.carried.find(each => each.key === key)?.source;
    if (own.some(({ name }) => name === source)) return [];
    const path =
      source === undefined ? node.machineFiles.find(each => each.key === key)?.path : files.pathOf(source);
    const [certificate] = source !== undefined && files.has(source) ? certificatesOf(files, source) : [];
    const facts =
      certificate && `, from ${certificate.issuer.replaceAll('\n', ',')}, valid until ${certificate.validTo}`;
    return [`${path ?? key}: node ${node.id}${facts ?? ''}`];
  });
}

/** The stores whose certificates were issued by an earlier authority. */
function outdatedStores(secured: SecuredDirectory): OwnStore[] {
  const authority = new FolderAuthority(secured.files);
  return ownStores(secured).filter(
    ({ certificate }) => certificate === undefined || !authority.hasSigned(certificate),
  );
}

function idsOf(stores: readonly OwnStore[]): string {
  return [...new Set(stores.flatMap(({ nodes }) => nodes.map(({ id }) => id)))].join(', ');
}

function hasExpired({ runtime }: NodeContext, { current }: FolderAuthority): boolean {
  return current.validToDate.getTime() < runtime.clock.wallMs();
}

/** Makes a new authority. Until {@link dropOldAuthorities}, nodes and clients trust both. */
export async function renewAuthority(context: NodeContext, directory: string): Promise<void> {
  const { runtime } = context;
  const secured = SecuredDirectory.read(context, directory);
  const { files } = secured;
  const old = new FolderAuthority(files);
  // No node works with the certificates of an expired authority, so they are replaced in the same step.
  const renewsNodes = hasExpired(context, old);
  const [outdated] = outdatedStores(secured);
  if (outdated !== undefined && !renewsNodes) {
    // An interrupted run has neither printed its advice nor given the bundles the new authority.
    await writeFolder(secured);
    throw new ToolError(
      [
        `${files.pathOf(outdated.name)} is of an older authority: finish the last change first.`,
        ...(secured.hasBundles ? ["The bundles were made again, with today's files of the folder."] : []),
        ...afterNewAuthority(secured, directory).map(line => `  ${line}`),
      ].join('\n'),
    );
  }
  const randomBytes = (size: number): Buffer => runtime.random.bytes(size);
  const authority = createAuthority({
    // The name must differ from the old authority's, because clients find a certificate's issuer by name.
    commonName: `Kafka authority ${randomUuid(randomBytes)}`,
    validDays: AUTHORITY_DAYS,
    nowMs: runtime.clock.wallMs(),
    randomBytes,
  });
  // Trust the new certificate before the key is replaced, so that an interruption never leaves an untrusted key.
  const next = secured.with([
    trustFile(files, old, authority.certificate),
    { path: files.pathOf(AUTHORITY_KEY_FILE), content: authority.privateKey, isPrivate: true },
  ]);
  await writeFolder(renewsNodes ? withRenewed(next, ownStores(secured)) : next);
  context.print(`Made a new authority in ${directory}:`);
  context.print(`  ${files.pathOf(AUTHORITY_KEY_FILE)}: its private key; the old one is gone`);
  context.print(`  ${files.pathOf(AUTHORITY_FILE)}: the certificates of both authorities`);
  if (renewsNodes)
    context.print('The old authority has expired, so the nodes have got new certificates too.');
  printNext(context, afterNewAuthority(secured, directory));
}

function afterNewAuthority(secured: SecuredDirectory, directory: string): string[] {
  return [
    handOut(secured, `Copy ${AUTHORITY_FILE} to the machines of all nodes, over the old one.`),
    FOR_CLIENTS,
    `Running nodes trust both authorities after ${RELOAD_SECONDS} seconds. Clients have to start again with it.`,
    'When all of them trust both, give the nodes certificates of the new one:',
    `  odradek security renew --directory ${directory}`,
  ];
}

/** Removes the cluster's earlier authorities from the trust file. Refuses while a node has a certificate of one. */
export async function dropOldAuthorities(context: NodeContext, directory: string): Promise<void> {
  const secured = SecuredDirectory.read(context, directory);
  const authority = new FolderAuthority(secured.files);
  if (authority.earlier.length === 0) throw new ToolError(`${directory}: there is no old authority`);
  const left = outdatedStores(secured);
  if (left.length > 0) {
    throw new ToolError(
      `nodes ${idsOf(left)} have certificates of the old authority: first give them new ones, by: ` +
        `odradek security renew --directory ${directory}`,
    );
  }
  await writeFolder(secured.with([trustFile(secured.files, authority)]));
  context.print(
    `${secured.files.pathOf(AUTHORITY_FILE)} no longer holds the certificate of the old authority.`,
  );
  printNext(context, [
    'Wait until every node uses its new certificate.',
    handOut(secured, 'Copy the file to the machines of all nodes, over the old one.'),
    FOR_CLIENTS,
  ]);
}

/** The trust file with `added` in front, and without the cluster's earlier authorities. Those of a company stay. */
function trustFile(files: FolderFiles, { trusted, earlier }: FolderAuthority, added = ''): NewFile {
  const content = added + pemText(trusted.filter(each => !earlier.includes(each)));
  return { path: files.pathOf(AUTHORITY_FILE), content, isPrivate: false };
}

/** Says how the machines get a change: by their bundles, or else `byHand`. */
function handOut({ hasBundles, files }: SecuredDirectory, byHand: string): string {
  if (!hasBundles) return byHand;
  return `Copy each bundle in ${files.path} to its machine, and run there: sudo odradek node install BUNDLE`;
}

function printNext(context: NodeContext, lines: readonly string[]): void {
  context.print('\nNext:');
  for (const line of lines) context.print(`  ${line}`);
}
