import type { CredentialSource, ProfileSource } from '../../../common/config/tier/s3-config.ts';
import { decodeText } from '../../../common/config/properties/text-encoding.ts';
import type { Disk, DiskError } from '../../../common/runtime/runtime.ts';

/** The settings of each profile, by its name. */
type Profiles = Map<string, Map<string, string>>;

/** Settings that need another program or a person. */
const UNSUPPORTED = ['credential_process', 'sso_session', 'sso_start_url', 'login_session', 'mfa_serial'];

/**
 * Reads Amazon's shared files, and returns the source that the profile stands for; `undefined` if it names no
 * credentials. Throws if the profile cannot be used. The errors quote no secret.
 */
export function readProfile(disk: Disk, source: ProfileSource): CredentialSource | undefined {
  const profiles: Profiles = new Map();
  // The file of credentials goes before the other one.
  addProfiles(profiles, textAt(disk, source.configPath), /^\[\s*(?:profile\s+(\S+?)|(default))\s*\]/);
  addProfiles(profiles, textAt(disk, source.credentialsPath), /^\[\s*(\S+?)\s*\]/);
  return sourceOf(profiles, source, [source.name]);
}

/** `names` is the way from the chosen profile along `source_profile`. Its last profile is read. */
function sourceOf(
  profiles: Profiles,
  source: ProfileSource,
  names: readonly string[],
): CredentialSource | undefined {
  const name = names.at(-1)!;
  const origin = `the profile ${name}`;
  const value = (key: string): string | undefined => profiles.get(name)?.get(key) || undefined;
  const keys = (): CredentialSource | undefined => {
    const [accessKeyId, secretAccessKey] = [value('aws_access_key_id'), value('aws_secret_access_key')];
    if (accessKeyId === undefined) return undefined;
    if (secretAccessKey === undefined) throw new Error(`${origin} lacks aws_secret_access_key`);
    const credentials = { accessKeyId, secretAccessKey, sessionToken: value('aws_session_token') };
    return { kind: 'keys', origin, credentials };
  };
  const roleArn = value('role_arn');
  const own = roleArn === undefined ? keys() : undefined;
  if (own !== undefined) return own;
  const unsupported = UNSUPPORTED.find(key => value(key) !== undefined);
  if (unsupported !== undefined)
    throw new Error(`${origin} has ${unsupported}, which is not supported. Use keys or a role`);
  if (roleArn === undefined) return undefined;
  const { tokenService, roleSources } = source;
  const role = {
    ...tokenService,
    roleArn,
    sessionName: value('role_session_name') ?? tokenService.sessionName,
  };
  const tokenPath = value('web_identity_token_file');
  if (tokenPath !== undefined) return { kind: 'web-identity', ...role, tokenPath };
  const parent = value('source_profile');
  let caller: CredentialSource | undefined;
  if (parent === undefined)
    caller = new Map(Object.entries(roleSources)).get(value('credential_source') ?? '');
  else if (parent === name) caller = keys();
  else if (!names.includes(parent)) caller = sourceOf(profiles, source, [...names, parent]);
  if (caller === undefined)
    throw new Error(`${origin} has no source_profile or credential_source that leads to credentials`);
  return { kind: 'assumed-role', ...role, caller, externalId: value('external_id') };
}

/** A file that this user cannot see counts as empty, as in Amazon's libraries: a service may have another user's HOME. */
function textAt(disk: Disk, path: string | undefined): string {
  try {
    return path === undefined ? '' : decodeText(disk.readFileSync(path)).text;
  } catch (error) {
    if (['ENOENT', 'ENOTDIR', 'EACCES'].includes((error as DiskError).code ?? '')) return '';
    throw error;
  }
}

function addProfiles(profiles: Profiles, text: string, heading: RegExp): void {
  let settings: Map<string, string> | undefined;
  for (const line of text.split('\n').map(each => each.replace(/(^|\s)[#;].*/s, '').trim())) {
    if (line.startsWith('[')) {
      const name = heading.exec(line)?.slice(1).join('');
      settings = name === undefined ? undefined : (profiles.get(name) ?? new Map());
      if (name !== undefined) profiles.set(name, settings!);
    } else {
      const [, key, value = ''] = /^(\w+)\s*=\s*(.*)$/.exec(line) ?? [];
      if (key !== undefined) settings?.set(key.toLowerCase(), value);
    }
  }
}
