import { parsePropertiesFile, readableEntries } from '../../../common/config/properties/properties-file.ts';
import type { CredentialSource } from '../../../common/config/tier/s3-config.ts';
import type { AwsCredentials, CredentialLease } from '../../../common/runtime/amazon.ts';
import type { AskAmazon, Runtime } from '../../../common/runtime/runtime.ts';

/** The time for which the content of a file is used, and between attempts to renew credentials that are still valid. */
const RECHECK_MS = 10_000;
/** Amazon has new credentials of a role at least five minutes before the old ones expire. */
const RENEW_BEFORE_MS = 4 * 60_000;

type Ask = Parameters<AskAmazon>[1];

/** The credentials of one configured source, renewed in time. Its own errors quote no file and no answer. */
export class CredentialCache {
  private readonly runtime: Runtime;
  private readonly source: CredentialSource;
  private readonly ask: Ask;
  /** The configured source, or the source to which its profile has led. */
  private chosen: CredentialSource;
  private hasSeenProfile = false;
  private lease: CredentialLease | undefined;
  /** Monotonic clock. */
  private renewAtMs = 0;
  private renewal: Promise<CredentialLease> | undefined;

  constructor(runtime: Runtime, source: CredentialSource, ask: Ask) {
    this.runtime = runtime;
    this.source = source;
    this.ask = ask;
    this.chosen = source;
  }

  /** The source, for messages. */
  get origin(): string {
    return this.chosen.origin;
  }

  async current(): Promise<AwsCredentials> {
    const { clock } = this.runtime;
    const { lease } = this;
    const isValid = lease !== undefined && clock.wallMs() < lease.expiresMs;
    if (isValid && clock.monotonicMs() < this.renewAtMs) return lease.credentials;
    this.renewal ??= this.renew().finally(() => {
      this.renewal = undefined;
    });
    if (!isValid) return (await this.renewal).credentials;
    // A file may be half written, or a server away: the old credentials serve until they expire.
    const renewed = this.renewal.catch(() => lease);
    return (lease.expiresMs === Infinity ? await renewed : lease).credentials;
  }

  /** Makes the next request get new credentials, because the store has refused these. */
  forget(): void {
    this.lease = undefined;
  }

  private async renew(): Promise<CredentialLease> {
    const { clock } = this.runtime;
    this.renewAtMs = clock.monotonicMs() + RECHECK_MS;
    const lease = await this.fetch(this.source);
    checkCharacters(lease.credentials);
    const leftMs = lease.expiresMs - clock.wallMs() - RENEW_BEFORE_MS;
    // Credentials without an end come from a file, which may change.
    if (leftMs !== Infinity) this.renewAtMs = Math.max(this.renewAtMs, clock.monotonicMs() + leftMs);
    this.lease = lease;
    return lease;
  }

  private async fetch(source: CredentialSource): Promise<CredentialLease> {
    this.chosen = source;
    switch (source.kind) {
      case 'missing':
        throw new Error(source.problem);
      case 'keys':
        return { credentials: source.credentials, expiresMs: Infinity };
      case 'file':
        return { credentials: this.readFile(source.path), expiresMs: Infinity };
      case 'amazon':
        return this.askProvider(source);
    }
  }

  private async askProvider(source: CredentialSource & { kind: 'amazon' }): Promise<CredentialLease> {
    const { askAmazon } = this.runtime;
    if (askAmazon === undefined) throw new Error("this process cannot ask Amazon's providers");
    const lease = await askAmazon(source.provider, this.ask);
    if (lease !== undefined) {
      this.hasSeenProfile ||= source.provider.name === 'profile';
      return lease;
    }
    // A file that is being rewritten must not give the broker another identity.
    if (source.otherwise === undefined || this.hasSeenProfile)
      throw new Error(
        'the profile has none in ~/.aws/credentials or ~/.aws/config, or in the files that replace them',
      );
    return this.fetch(source.otherwise);
  }

  /** Reads the properties of Aiven's plug-in, or Amazon's credentials file if it has one profile. */
  private readFile(path: string): AwsCredentials {
    const entries = readableEntries(parsePropertiesFile(path, this.runtime.disk.readFileSync(path)));
    if (entries.filter(({ key }) => key.startsWith('[')).length > 1) {
      throw new Error('the file has several profiles, and may have only one');
    }
    const value = (name: string): string | undefined => {
      const names = [name, `rsm.config.storage.${name}`, name.replaceAll('.', '_')];
      return entries.findLast(({ key }) => names.includes(key))?.value.trim() || undefined;
    };
    const accessKeyId = value('aws.access.key.id');
    const secretAccessKey = value('aws.secret.access.key');
    if (accessKeyId === undefined || secretAccessKey === undefined) {
      throw new Error('the file needs the keys aws.access.key.id and aws.secret.access.key');
    }
    return { accessKeyId, secretAccessKey, sessionToken: value('aws.session.token') };
  }
}

/** The error of a header with such a character would quote the value. */
function checkCharacters({ accessKeyId, sessionToken = '' }: AwsCredentials): void {
  if (/[^!-~]/.test(accessKeyId + sessionToken)) {
    throw new Error('the id of the key or the session token has a blank or a character that is not ASCII');
  }
}
