/** The test files that `npm test` runs however slow they are. None needs a build or a browser. */
import { projectFiles } from '../project.ts'

export const essentialTests: readonly string[] = [
  // Each mechanism of the paper.
  ...projectFiles('test/simulated/dynamo/paper/section-4-*.test.ts'),
  // Real disks and sockets.
  'test/nodejs/adapters/filesystem-crash.test.ts',
  'test/nodejs/store/sync/outbox.test.ts',
  'test/nodejs/store/sync/requests.test.ts',
  // A group with a mailbox: under virtual time, and with real folders at a real relay.
  'test/simulated/store/mailbox/never-together.test.ts',
  'test/package/releases/group.test.ts',
  // The lines of the sources that planted bugs quote.
  'test/simulated/planted-bugs/list.test.ts',
  // The layers of the source, and the repository's own rules.
  'test/package/layers.test.ts',
  'test/package/page-scripts.test.ts',
  'test/package/repository.test.ts',
  // The links, paths and generated parts of the manual, and the tests that it and the runner name.
  'test/package/pages.test.ts',
  'test/package/reference.test.ts',
  'test/package/trust-page.test.ts',
  'test/package/plan.test.ts'
]
