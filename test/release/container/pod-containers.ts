import { chmodSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { API_SERVER, type ControlPlane } from './control-plane.ts';

/* Translates the spec of a pod into arguments of `podman run`. */

/** The namespace whose pods run. */
export const NAMESPACE = '/api/v1/namespaces/default';

export interface Probe {
  readonly httpGet: { readonly path: string; readonly port: string | number };
  readonly periodSeconds: number;
  readonly failureThreshold: number;
}

export interface PodContainer {
  readonly name: string;
  readonly image: string;
  readonly args: readonly string[];
  readonly env?: readonly { name: string; value?: string; valueFrom?: { fieldRef: { fieldPath: string } } }[];
  readonly ports?: readonly { name: string; containerPort: number }[];
  readonly volumeMounts: readonly { name: string; mountPath: string; subPath?: string; readOnly?: boolean }[];
  readonly securityContext: { readonly readOnlyRootFilesystem: boolean };
  readonly startupProbe?: Probe;
  readonly readinessProbe?: Probe;
}

interface Volume {
  readonly name: string;
  readonly configMap?: { readonly name: string };
  readonly secret?: { readonly secretName: string };
  readonly persistentVolumeClaim?: { readonly claimName: string };
  /** The files of the service account. */
  readonly projected?: object;
}

export interface Pod {
  readonly metadata: {
    name: string;
    uid: string;
    labels: Record<string, string>;
    deletionTimestamp?: string;
  };
  readonly spec: {
    readonly hostname?: string;
    readonly subdomain?: string;
    readonly serviceAccountName: string;
    readonly securityContext: { readonly runAsUser: number; readonly runAsGroup: number };
    readonly initContainers?: readonly PodContainer[];
    readonly containers: readonly [PodContainer];
    readonly volumes: readonly Volume[];
  };
}

/** Binds a claim if it is new, and returns the folder of its volume. A claim that is made anew gets an empty one. */
export async function folderOfClaim(plane: ControlPlane, name: string): Promise<string> {
  const path = `${NAMESPACE}/persistentvolumeclaims/${name}`;
  const { metadata, spec, status } = await plane.ask<{
    metadata: { uid: string };
    spec: { resources: { requests: object } };
    status: { phase: string };
  }>('GET', path);
  if (status.phase !== 'Bound')
    await plane.ask('PATCH', `${path}/status`, {
      status: { phase: 'Bound', capacity: spec.resources.requests },
    });
  return join(plane.folder.path, metadata.uid);
}

/** Makes a folder for each volume of the pod, and returns the folders by the names of the volumes. */
export async function prepareVolumes(plane: ControlPlane, pod: Pod): Promise<Map<string, string>> {
  const folders = new Map<string, string>();
  for (const volume of pod.spec.volumes) {
    const claim = volume.persistentVolumeClaim?.claimName;
    const folder = claim
      ? await folderOfClaim(plane, claim)
      : join(plane.folder.path, pod.metadata.uid, volume.name);
    mkdirSync(folder, { recursive: true });
    chmodSync(folder, 0o777);
    for (const [name, content] of Object.entries(await filesOf(plane, pod, volume)))
      writeFileSync(join(folder, name), content, volume.secret ? 'base64' : 'utf8');
    folders.set(volume.name, folder);
  }
  return folders;
}

async function filesOf(plane: ControlPlane, { spec }: Pod, volume: Volume): Promise<Record<string, string>> {
  const dataOf = async (path: string) =>
    (await plane.ask<{ data: Record<string, string> }>('GET', `${NAMESPACE}/${path}`)).data;
  if (volume.configMap) return await dataOf(`configmaps/${volume.configMap.name}`);
  if (volume.secret) return await dataOf(`secrets/${volume.secret.secretName}`);
  if (!volume.projected) return {};
  const path = `${NAMESPACE}/serviceaccounts/${spec.serviceAccountName}/token`;
  const { status } = await plane.ask<{ status: { token: string } }>('POST', path, { spec: {} });
  return { token: status.token, 'ca.crt': plane.authority, namespace: 'default' };
}

/** The options before the image, and the arguments after it. */
export function wordsOf(
  { metadata, spec }: Pod,
  container: PodContainer,
  folders: ReadonlyMap<string, string>,
): { options: string[]; args: string[] } {
  const fields = new Map([['metadata.name', metadata.name]]);
  for (const [key, value] of Object.entries(metadata.labels)) fields.set(`metadata.labels['${key}']`, value);
  const variables = new Map([
    ['KUBERNETES_SERVICE_HOST', API_SERVER.host],
    ['KUBERNETES_SERVICE_PORT', String(API_SERVER.port)],
  ]);
  for (const { name, value, valueFrom } of container.env ?? [])
    variables.set(name, value ?? fields.get(valueFrom!.fieldRef.fieldPath)!);
  const options = [
    `--user=${spec.securityContext.runAsUser}:${spec.securityContext.runAsGroup}`,
    `--read-only=${container.securityContext.readOnlyRootFilesystem}`,
    ...['--read-only-tmpfs=false', '--cap-drop=ALL', '--no-healthcheck'],
    ...(spec.subdomain ? [`--network-alias=${spec.hostname}.${spec.subdomain}.default.svc`] : []),
    ...[...variables].map(([name, value]) => `--env=${name}=${value}`),
    ...container.volumeMounts.map(
      ({ name, mountPath, subPath = '', readOnly }) =>
        `--volume=${join(folders.get(name)!, subPath)}:${mountPath}:${readOnly ? 'ro' : 'rw'}`,
    ),
  ];
  const expanded = (word: string) => word.replace(/\$\((\w+)\)/g, (all, name) => variables.get(name) ?? all);
  return { options, args: container.args.map(expanded) };
}
