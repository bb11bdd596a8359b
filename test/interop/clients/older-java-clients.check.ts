import { targetName } from '../../support/processes/broker-target.ts';
import { atLeast, JAVA_CLIENT_VERSIONS, NEWEST_JAVA_CLIENT } from '../../support/clients/client-tools.ts';
import { javaClientSuite } from './java-client-suite.ts';

/** Apache Kafka 4.x refuses clients older than 2.1; our broker and Apache Kafka 3.9 do not. */
const oldest = targetName().startsWith('apache-kafka-4') ? '2.1' : '0';

javaClientSuite(
  JAVA_CLIENT_VERSIONS.filter(version => atLeast(version, oldest) && version !== NEWEST_JAVA_CLIENT),
);
