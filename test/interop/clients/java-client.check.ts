import { NEWEST_JAVA_CLIENT } from '../../support/clients/client-tools.ts';
import { javaClientSuite } from './java-client-suite.ts';

javaClientSuite([NEWEST_JAVA_CLIENT]);
