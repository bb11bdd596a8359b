import { join, resolve } from 'node:path';
import { randomUuid } from '../../../common/base/uuid.ts';
import { createAuthority } from '../../../common/security/tls/certificate-authority.ts';
import { parsePropertiesFile } from '../../../common/config/properties/properties-file.ts';
import { type NodeContext, readTextFile } from '../node-context.ts';
import { ToolError } from '../../../common/base/tool-error.ts';
import { hasBundles, writeBundles } from './bundle.ts';
import { INLINE_AUTHORITY_KEY, inlineCertificates } from './client-settings.ts';
import { withValues } from './secured-configuration.ts';
import { type NodeFiles, SecuredDirectory } from './secured-directory.ts';
import {
  ADMIN_FILE,
  AUTHORITY_FILE,
  AUTHORITY_KEY_FILE,
  type NewFile,
  replaceFiles,
} from './secured-files.ts';
import { AUTHORITY_DAYS, hostsOf } from './security-init.ts';

/** The longest time that a running node takes to load a changed key store. */
const RELOAD_SECONDS = 10;
const FOR_CLIENTS = `Give ${AUTHORITY_FILE} to all clients, and replace your copies of ${ADMIN_FILE}.`;

/** Gives nodes new keys and certificates of the current authority: all nodes, or the ones with `ids`. */
export function renewNodes(context: NodeContext, directory: string, ids: readonly number[]): void {
  const secured = new SecuredDirectory(context, directory);
  const nodes = secured.nodes();
  const unknown = ids.find(id => !nodes.some(node => node.id === id));
  if (unknown !== undefined) {
    throw new ToolError(
      `${directory}: there is no node ${unknown}; there are ${nodes.map(({ id }) => id).join(', ')}`,
    );
  }
  const chosen = nodes.filter(({ id }) => ids.length === 0 || ids.includes(id));
  replaceFiles(
    context,
    chosen.map(({ keyStore, config }) => secured.keyStoreFor(keyStore, hostsOf(config))),
  );
  context.print('New private keys and certificates:');
  for (const node of chosen) {
    const { certificate } = secured.certificateOf(node);
    context.print(`  ${node.keyStore}: node ${node.id}, valid until ${certificate.validTo}`);
  }
  const left = outdatedNodes(secured).map(({ id }) => id);
  printNext(context, [
    handOut(context, directory, 'Copy each file to the machine of its node, over the old one.'),
    `A running node uses it for new connections after ${RELOAD_SECONDS} seconds; its log says so. No restart is needed.`,
    ...(left.length > 0
      ? [`Do the same for nodes ${left.join(', ')}: they have certificates of the old authority.`]
      : []),
    ...(left.length === 0 && secured.trusted.length > 1
      ? [
          'Then end the trust in the old authority:',
          `  odradek security renew --drop-old-authority --directory ${directory}`,
        ]
      : []),
  ]);
}

/** The nodes whose certificates were issued by an earlier authority. */
function outdatedNodes(secured: SecuredDirectory): NodeFiles[] {
  return secured.nodes().filter(node => secured.certificateOf(node).issuer !== secured.authority.certificate);
}

/** Makes a new authority. Until {@link dropOldAuthorities}, nodes and clients trust both. */
export function renewAuthority(context: NodeContext, directory: string): void {
  const { runtime } = context;
  const secured = new SecuredDirectory(context, directory);
  const [outdated] = outdatedNodes(secured);
  if (outdated !== undefined) {
    throw new ToolError(
      `${outdated.keyStore} is of an older authority: finish the last change first, by: ` +
        `odradek security renew --directory ${directory}`,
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
  const trusted = [authority.certificate, secured.authority.certificate].join('');
  // Trust the new certificate before the key is replaced, so that an interruption never leaves an untrusted key.
  replaceFiles(context, [
    ...trustingFiles(context, directory, trusted),
    { path: join(directory, AUTHORITY_KEY_FILE), content: authority.privateKey, isPrivate: true },
  ]);
  context.print(`Made a new authority in ${directory}:`);
  context.print(`  ${join(directory, AUTHORITY_KEY_FILE)}: its private key; the old one is gone`);
  context.print(`  ${join(directory, AUTHORITY_FILE)}: the certificates of both authorities`);
  printNext(context, [
    handOut(context, directory, `Copy ${AUTHORITY_FILE} to the machines of all nodes, over the old one.`),
    FOR_CLIENTS,
    `Running nodes trust both authorities after ${RELOAD_SECONDS} seconds. Clients have to start again with it.`,
    'When all of them trust both, give the nodes certificates of the new one:',
    `  odradek security renew --directory ${directory}`,
  ]);
}

/** Removes all but the current authority from the trust file. Refuses while a node has a certificate of an old one. */
export function dropOldAuthorities(context: NodeContext, directory: string): void {
  const secured = new SecuredDirectory(context, directory);
  if (secured.trusted.length === 1) throw new ToolError(`${directory}: there is no old authority`);
  const left = outdatedNodes(secured);
  if (left.length > 0) {
    throw new ToolError(
      `nodes ${left.map(({ id }) => id).join(', ')} have certificates of the old authority: first give them new ones, by: ` +
        `odradek security renew --directory ${directory}`,
    );
  }
  replaceFiles(context, trustingFiles(context, directory, secured.authority.certificate));
  context.print(`${join(directory, AUTHORITY_FILE)} holds the certificate of the new authority only.`);
  printNext(context, [
    'Wait until every node uses its new certificate.',
    handOut(context, directory, 'Copy the file to the machines of all nodes, over the old one.'),
    FOR_CLIENTS,
  ]);
}

/** The files of the directory that hold the trusted certificates, with `trusted` in their place. */
function trustingFiles(context: NodeContext, directory: string, trusted: string): NewFile[] {
  const authority = { path: join(directory, AUTHORITY_FILE), content: trusted, isPrivate: false };
  const path = join(directory, ADMIN_FILE);
  if (context.runtime.disk.statSync(resolve(context.workingDirectory, path)) === undefined)
    return [authority];
  const text = readTextFile(context, path);
  const file = parsePropertiesFile(path, Buffer.from(text));
  // The file of an earlier version names the authority by its path.
  if (!file.entries.some(({ key }) => key === INLINE_AUTHORITY_KEY)) return [authority];
  const content = withValues(text, file, new Map([[INLINE_AUTHORITY_KEY, inlineCertificates(trusted)]]));
  return [{ path, content, isPrivate: true }, authority];
}

/** Brings the bundles up to date, and says how the machines get the change: by them, or else `byHand`. */
function handOut(context: NodeContext, directory: string, byHand: string): string {
  if (!hasBundles(context, directory)) return byHand;
  writeBundles(context, new SecuredDirectory(context, directory));
  return `Copy each bundle in ${directory} to its machine, and run there: sudo odradek node install BUNDLE`;
}

function printNext(context: NodeContext, lines: readonly string[]): void {
  context.print('\nNext:');
  for (const line of lines) context.print(`  ${line}`);
}
