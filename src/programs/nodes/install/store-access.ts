import { dirname } from 'node:path';
import { backupRootOf, listBackups } from '../../../broker/backup/format/backup-folder.ts';
import { openSegmentStore } from '../../../broker/tiered/layout/open-segment-store.ts';
import { StoreError } from '../../../broker/tiered/store/object-store.ts';
import { checkStore } from '../../../broker/tiered/store/store-check.ts';
import { ToolError } from '../../../common/base/tool-error.ts';
import { storeDirectoryOf, storeNameOf, tierConfigOf } from '../../../common/config/tier/tier-config.ts';
import { attempt, type Installation, succeed } from './installation.ts';
import type { Finding } from './machine-checks.ts';

/*
 * The account of the service may have other ids on each machine. So a new store belongs to a group whose id is the same
 * everywhere, and all that is made in it inherits that group and its rights.
 */

/** The package gives this id to the group `odradek`, unless that group was there before. */
const SHARED_GID = 9092;
const SHARED_GROUP = 'odradek-store';
const SHARED_MODE = 0o2770;
const GROUP_WRITES = 0o020;

/** Creates a directory store, and lets the service join its group. A store that holds anything keeps its owner. */
export async function prepareStoreDirectory(installation: Installation): Promise<void> {
  const { context, admin, account, config, changed } = installation;
  const { disk } = context.runtime;
  const root = storeDirectoryOf(config);
  if (root === undefined) return;
  const groupOf = async (id: number | string): Promise<string> =>
    (await admin.run('getent', ['group', `${id}`])).output.split(':')[0]!;
  const isFree = ['', account.name, SHARED_GROUP].includes(await groupOf(SHARED_GID));
  const gid = isFree ? SHARED_GID : account.gid;
  const share = (): true => {
    const present = admin.ownershipOf(root);
    if (present === undefined) {
      // The parent is the mount point or lies below it. A missing one may be a mistake in the path.
      if (disk.statSync(dirname(root)) === undefined) return true;
      disk.makeDirectorySync(root);
    } else if (present.mode === SHARED_MODE) return true;
    if (disk.readDirectorySync(root).some(({ name }) => name !== 'lost+found')) return true;
    admin.setOwnership(root, { uid: account.uid, gid, mode: SHARED_MODE });
    changed(`gave the empty store ${root} to the service`);
    return true;
  };
  // An NFS server may deny root what it allows to the service. If both fail, the check of the store says why.
  if (!attempt(share)) await admin.as(account, () => attempt(share));

  const store = attempt(() => admin.ownershipOf(root));
  if (store === undefined || store.gid === account.gid || (store.mode & GROUP_WRITES) === 0) return;
  const groups = (await succeed(admin, 'id', '-G', account.name)).split(' ').map(Number);
  const group = await groupOf(store.gid);
  // Another group of this machine may give rights that the service must not have.
  if (
    groups.includes(store.gid) ||
    (group !== SHARED_GROUP && (group !== '' || (await groupOf(SHARED_GROUP)) !== ''))
  )
    return;
  if (group === '') await succeed(admin, 'groupadd', '--gid', `${store.gid}`, SHARED_GROUP);
  await succeed(admin, 'usermod', '--append', '--groups', SHARED_GROUP, account.name);
  changed(`added ${account.name} to the group of the store, ${SHARED_GROUP} (${store.gid})`);
}

/** A node with another store finds neither its remote segments nor the backup. A directory may have been moved. */
export async function checkSameStore({
  context,
  admin,
  account,
  config,
  installed,
}: Installation): Promise<Finding[]> {
  const [before, after] = [installed && storeNameOf(installed), storeNameOf(config)];
  if (before === undefined || after === undefined || before === after) return [];
  const root = storeDirectoryOf(config);
  const entries =
    root && (await admin.as(account, () => attempt(() => context.runtime.disk.readDirectorySync(root))));
  const hasContent = Array.isArray(entries) && entries.some(({ name }) => name !== 'lost+found');
  const message = `the store changes from ${before} to ${after}. Remote segments and the backup do not move with it, so the new place must have them`;
  return [{ check: 'store', isWarning: hasContent, message }];
}

/** Tries all that the node will do with its store, with the rights of the service. */
export async function checkStoreAccess({
  context,
  admin,
  account,
  config,
}: Installation): Promise<Finding[]> {
  const tier = config.processRoles.has('broker') ? tierConfigOf(config) : undefined;
  if (tier === undefined) return [];
  const findings: Finding[] = [];
  const onWarning = (message: string): void =>
    void findings.push({ check: 'store', isWarning: true, message });
  // The running node has a test object of its own.
  const options = {
    keyPrefix: tier.keyPrefix,
    nodeId: `${config.nodeId}-install`,
    isReadOnly: false,
    onWarning,
  };
  const { objects } = openSegmentStore(context.runtime, tier, { isReadOnly: () => false });
  const [failure] = await admin
    .as(account, () => checkStore(objects, options))
    .finally(() => objects.close());
  if (failure === undefined) return findings;
  const root = storeDirectoryOf(config);
  const advice =
    root !== undefined && failure.failure === 'denied'
      ? `. The user ${account.name} has the ids ${account.uid}:${account.gid} here. Give the store a group that this ` +
        `user has on all machines, with the same id: chgrp -R GROUP ${root} && chmod -R g+rwX ${root}`
      : '';
  return [...findings, { check: 'store', message: failure.message + advice }];
}

/** The names of the backups in the store. Throws {@link ToolError} if it cannot be listed. */
export async function backupsInStore({ context, admin, account, config }: Installation): Promise<string[]> {
  const tier = config.processRoles.has('broker') ? tierConfigOf(config) : undefined;
  if (tier === undefined) return [];
  const { objects } = openSegmentStore(context.runtime, tier, { isReadOnly: () => true });
  try {
    return [...(await admin.as(account, () => listBackups(objects, backupRootOf(tier)))).keys()];
  } catch (error) {
    if (!(error instanceof StoreError)) throw error;
    throw new ToolError(`a new cluster begins only if its store has no backup of it. ${error.message}`);
  } finally {
    objects.close();
  }
}
