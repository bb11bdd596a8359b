import { isBuiltin } from 'node:module';
import { isLoopback } from '../../../common/config/listeners.ts';
import { backupKeyOf, hasBackupKey } from '../../../broker/backup/format/backup-key.ts';
import { ToolError } from '../../../common/base/tool-error.ts';
import { MODULE_KEY } from '../bundle/named-files.ts';
import { directoriesOf } from '../format/storage-formatter.ts';
import { hiddenAbove } from '../layout.ts';
import { checkAddresses } from './address-checks.ts';
import { checkCredentials } from './credential-checks.ts';
import { FolderFindings } from './folder-findings.ts';
import type { FolderNode } from './folder-node.ts';
import type { SecuredDirectory } from './secured-directory.ts';
import { storeDirectoryOf, storeNameOf } from '../../../common/config/tier/tier-config.ts';
import { whyNoHostStarts } from '../host/host-drop-in.ts';
import { HostPlanError } from '../host/host-plan.ts';
import { ConfigError } from '../../../common/config/loader/config-loader.ts';

const IMPORT =
  /^(?:import (?!type )(?:[^'";]*\sfrom )?|(?:const|let|var) [^=;]*= require\()['"]([^'"]+)['"]/gm;

/** Checks that each node of a directory would start from its bundle, and would be reached. It asks no machine. */
export async function checkFolder(secured: SecuredDirectory): Promise<FolderFindings> {
  const findings = new FolderFindings();
  findings.problems.push(...secured.nodes.flatMap(({ problems }) => problems));
  // The other checks read the files that the nodes name.
  if (findings.problems.length > 0) return findings;
  for (const node of secured.nodes) {
    findings.warnings.push(...node.warnings);
    checkNode(node, findings);
    checkFiles(secured, node, findings);
    checkHost(secured, node, findings);
  }
  checkMetrics(secured, findings);
  checkStores(secured, findings);
  checkBackup(secured, findings);
  checkAddresses(secured, findings);
  await checkCredentials(secured, findings);
  return findings;
}

function checkNode(node: FolderNode, findings: FolderFindings): void {
  const { id, config } = node;
  if (config.nodeId !== id)
    findings.refuse(node, `node.id is ${config.nodeId}, and must be ${id} as in the name of the file`);
  if (config.metricsListener === undefined)
    findings.warn(
      node,
      "without metrics.listener, 'odradek node install' cannot tell when the node is ready",
    );
  for (const path of directoriesOf(config).concat(storeDirectoryOf(config) ?? [])) {
    const hidden = hiddenAbove(path);
    if (hidden !== undefined)
      findings.refuse(node, `the service cannot see ${hidden}: choose another place than ${path}`);
  }
}

/** An empty `metrics.password` is the administrator's choice. */
function checkMetrics({ nodes }: SecuredDirectory, findings: FolderFindings): void {
  const model = nodes.find(({ config }) => config.metricsPassword !== undefined);
  for (const node of nodes) {
    const { metricsListener: listener, metricsPassword: password } = node.config;
    if (password !== undefined && password !== model!.config.metricsPassword)
      findings.refuse(
        node,
        `Prometheus has one password for all nodes. Copy metrics.password from ${model!.configuration}`,
      );
    if (listener !== undefined && !isLoopback(listener.host) && !node.config.isSet('metrics.password'))
      findings.warn(
        node,
        'everybody who reaches metrics.listener reads the names of topics and groups. Give all nodes the same metrics.password',
      );
  }
}

function checkFiles({ files }: SecuredDirectory, node: FolderNode, findings: FolderFindings): void {
  for (const { key, path } of node.machineFiles) {
    findings.warn(
      node,
      `${key}: ${path} is not in ${files.path}, so the bundle does not carry it. 'odradek node install' checks that the machine has it`,
    );
  }
  for (const { key, source } of node.carried) {
    const path = files.pathOf(source);
    if (/^[^/]*\.properties$/.test(source))
      findings.warn(node, `'odradek cluster restore' would take ${path} for a node. Give it another ending`);
    if (!MODULE_KEY.test(key)) continue;
    const imports = Array.from(files.text(source).matchAll(IMPORT), ([, name]) => name!);
    const foreign = imports.filter(name => !isBuiltin(name));
    if (foreign.length === 0) continue;
    findings.refuse(
      node,
      `${key}: ${path} imports ${foreign.join(', ')}, and a bundle carries only the module itself. Build it into one ` +
        'file, or put it on the machines with its imports, and name its absolute path',
    );
  }
}

function checkHost({ files, nodes }: SecuredDirectory, node: FolderNode, findings: FolderFindings): void {
  const { hostFile } = node;
  if (hostFile === undefined) return;
  const path = files.pathOf(hostFile);
  const reason = whyNoHostStarts(files.text(hostFile));
  if (reason !== undefined) {
    findings.refuse(node, `${path} ${reason}`);
    return;
  }
  try {
    const configs = node.machineConfigs();
    const taken = nodes.find(({ id }) => id > node.id && id < node.id + (configs?.length ?? 2));
    if (taken !== undefined)
      findings.refuse(node, `with ${path}, a further broker would get the id of node ${taken.id}`);
    if (configs === undefined)
      findings.warn(
        node,
        `without --brokers in ${path}, the ports to open and the targets of Prometheus lack the further brokers`,
      );
  } catch (error) {
    if (!(error instanceof HostPlanError || error instanceof ConfigError)) throw error;
    findings.refuse(node, `with ${path}: ${error.message}`);
  }
}

function checkStores({ brokers }: SecuredDirectory, findings: FolderFindings): void {
  const [first, ...others] = brokers.filter(({ config }) => storeNameOf(config) !== undefined);
  for (const node of others.filter(({ config }) => storeNameOf(config) !== storeNameOf(first!.config))) {
    // Machines may have mounted one file system at different paths.
    const mayBeSame = [first!, node].every(({ config }) => storeDirectoryOf(config) !== undefined);
    const message = `its store is ${storeNameOf(node.config)}, and that of node ${first!.id} is ${storeNameOf(first!.config)}. All brokers must share one store`;
    findings.add(!mayBeSame, node, message);
  }
}

function checkBackup({ brokers }: SecuredDirectory, findings: FolderFindings): void {
  const model = brokers.find(({ config }) => hasBackupKey(config));
  if (model === undefined) return;
  for (const node of brokers) {
    if (!hasBackupKey(node.config)) {
      findings.warn(
        node,
        `the backup leaves out the partitions that this broker leads. Copy the keys backup.* and remote.log.* from ${model.configuration}`,
      );
    }
    if (node.config.isSet('backup.key.file') && !node.carried.some(({ key }) => key === 'backup.key.file'))
      continue;
    try {
      backupKeyOf({ readFileSync: path => node.readCarried(path) }, node.config);
    } catch (error) {
      if (!(error instanceof ToolError)) throw error;
      findings.refuse(node, error.message);
    }
  }
}
