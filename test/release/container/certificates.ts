import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryFolder } from '../../support/processes/broker-target.ts';
import { CertificateAuthority } from '../../support/security/certificate-authority.ts';
import { runCommand } from '../../support/processes/run-command.ts';

/** Every password of these checks has this text, so that one search finds any of them. */
export const SECRET = 's3cr3t';

/** Key stores for `localhost` and the services, as files for `Machine.write`. Clients use the same certificate. */
export async function certificateFiles(): Promise<Record<string, Buffer | string>> {
  const authority = new CertificateAuthority();
  const hosts = ['localhost', 'kafka', 'kafka-1', 'kafka-2', 'kafka-3'];
  const { certificate, privateKey } = authority.issue({ subject: [['CN', 'kafka']], hosts });
  const folder = temporaryFolder('stores');
  const password = `${SECRET}-store`;
  const script = [
    'cat > node.pem',
    'printf %s "$AUTHORITY" > ca.pem',
    `openssl pkcs12 -export -in node.pem -name node -out node.p12 -passout pass:${password}`,
    `keytool -importkeystore -srckeystore node.p12 -srcstorepass ${password} -destkeystore node.jks -deststoretype JKS -deststorepass ${password}`,
    `keytool -importcert -noprompt -file ca.pem -keystore trust.jks -storetype JKS -storepass ${password}`,
  ];
  const env = { ...process.env, AUTHORITY: authority.certificate };
  await runCommand('sh', ['-ec', script.join('\n')], {
    cwd: folder.path,
    env,
    input: privateKey + certificate,
  });
  const [p12, keys, trust] = ['node.p12', 'node.jks', 'trust.jks'].map(name =>
    readFileSync(join(folder.path, name)),
  );
  folder.remove();
  return {
    'secrets/node.p12': p12!,
    'secrets/kafka.keystore.jks': keys!,
    'secrets/kafka.truststore.jks': trust!,
    'secrets/kafka.keystore.pem': certificate,
    'secrets/kafka.keystore.key': privateKey,
    'secrets/kafka.truststore.pem': authority.certificate,
    'secrets/store-password': `${password}\n`,
  };
}
