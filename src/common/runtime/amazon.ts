export interface AwsCredentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string | undefined;
}

export interface CredentialLease {
  readonly credentials: AwsCredentials;
  /** Wall clock; `Infinity` for credentials without an end. */
  readonly expiresMs: number;
}

/** One of Amazon's providers of credentials. It takes all other settings from the variables of the process. */
export interface AmazonProvider {
  readonly name: 'web identity' | 'profile' | 'container' | 'instance';
  readonly region: string;
  /** The name of the session of a web identity. */
  readonly sessionName: string;
  /** Replaces the address of each server of credentials. */
  readonly url: string | undefined;
}
