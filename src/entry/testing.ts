/**
 * `dynamesh/testing`: a server and devices inside one process, for the tests of an app.
 *
 * @packageDocumentation
 */
import type { ActionDefinitions } from '../app/actions/definition.ts'
import type { AppRules } from '../app/model/rules.ts'
import { testAppOn, type TestApp, type TestAppOptions } from '../app/testing/test-app.ts'
import { testCluster } from '../platforms/testing/test-cluster.ts'
import { namesUnder } from '../store/peer/operations/stored-names.ts'

export type { TestApp, TestAppOptions, TestUser } from '../app/testing/test-app.ts'
export {
  testCluster,
  type TestCluster,
  type TestDeviceOptions
} from '../platforms/testing/test-cluster.ts'

/**
 * Starts the teams and the actions of an app on a test cluster. It has no files.
 *
 * @example const started = await testApp({ model })
 */
export function testApp<
  const Rules extends AppRules,
  Definitions extends ActionDefinitions = ActionDefinitions
>(options: TestAppOptions<Rules, Definitions>): Promise<TestApp<Rules, Definitions>> {
  return testAppOn({ namesUnder, testCluster }, options)
}
