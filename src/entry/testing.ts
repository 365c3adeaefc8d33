/**
 * `dynamesh/testing`: a server and devices inside one process, for the tests of an app.
 *
 * @packageDocumentation
 */
export {
  testCluster,
  type TestCluster,
  type TestDeviceOptions
} from '../platforms/testing/test-cluster.ts'
