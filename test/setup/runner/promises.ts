/**
 * The test files that CI runs for every commit, however slow they are: some for each promise in
 * `docs/design/guarantees.md`. Each key quotes its promise.
 */
export const testsOfPromises: Readonly<Record<string, readonly string[]>> = {
  'A device always takes a write': ['test/e2e/store/offline.test.ts'],
  '"on the server" is not lost': [
    'test/nodejs/adapters/filesystem-crash.test.ts',
    'test/simulated/simulation/crash-points.test.ts'
  ],
  'goes on when any one is lost': ['test/nodejs/app/server/machines.test.ts'],
  "A lost machine loses no device's edit": ['test/nodejs/store/backup/lost-machine.test.ts'],
  'Nobody gets in who was not invited': ['test/nodejs/store/engine/secret.test.ts'],
  'Concurrent writes are all kept': ['test/e2e/store/tabs.test.ts'],
  'No edit of a field disappears': ['test/unit/store/crdt/conflict-histories.test.ts'],
  'never conflicts with what its writer has read': [
    'test/simulated/dynamo/replica/siblings.test.ts'
  ],
  'A deleted value stays deleted': ['test/simulated/dynamo/absence/deletes.test.ts'],
  'All copies converge': ['test/simulated/dynamo/anti-entropy/anti-entropy.test.ts'],
  'keep their data': ['test/simulated/dynamo/friends/friends.test.ts'],
  'An action gets one answer': ['test/simulated/app/rules/once.test.ts'],
  'A change that the server takes': ['test/nodejs/app/jobs/changes.test.ts'],
  'recovers from an overload': ['test/simulated/dynamo/requests/overload.test.ts'],
  'Servers come and go': ['test/simulated/dynamo/paper/section-4-9-adding-and-removing.test.ts']
}
