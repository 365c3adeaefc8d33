/**
 * The slowest test files take turns in CI: each commit runs one of these shares, which cost about the
 * same, and `npm run test:all` runs them all. They are long stories of the starters, the demo and
 * the app framework. The tests of the store, of rings, and of who is in a group run for every commit.
 */
export const turns: readonly (readonly string[])[] = [
  [
    'test/e2e/app/tutorial.test.ts',
    'test/nodejs/app/model/space.test.ts',
    'test/nodejs/app/actions/deploys.test.ts'
  ],
  [
    'test/simulated/app/day/day.test.ts',
    'test/e2e/app/built-starter.test.ts',
    'test/e2e/app/approvals.test.ts',
    'test/e2e/web/page-tour.test.ts',
    'test/e2e/web/page-dynamo.test.ts',
    'test/nodejs/integrations/better-auth/suites-on-one-server.test.ts',
    'test/nodejs/app/server/island.test.ts',
    'test/nodejs/app/teams/crashes.test.ts'
  ],
  [
    'test/e2e/app/team-board.test.ts',
    'test/e2e/app/better-auth.test.ts',
    'test/e2e/groups/family.test.ts',
    'test/nodejs/app/model/servers.test.ts',
    'test/nodejs/cli/operator/erase.test.ts',
    'test/nodejs/cli/operator/teams.test.ts',
    'test/simulated/integrations/better-auth/accounts.test.ts'
  ],
  [
    'test/e2e/app/starter-login.test.ts',
    'test/e2e/app/model.test.ts',
    'test/e2e/app/day.test.ts',
    'test/e2e/web/lan.test.ts',
    'test/nodejs/integrations/better-auth/suites-on-three-servers.test.ts',
    'test/nodejs/app/server/folder.test.ts',
    'test/simulated/app/rules/rules.test.ts'
  ],
  ['test/e2e/groups/p2p-starter.test.ts'],
  [
    'test/e2e/groups/group-files.test.ts',
    'test/e2e/groups/notifications.test.ts',
    'test/e2e/web/page.test.ts',
    'test/e2e/app/rendered.test.ts'
  ]
]

/** The files that wait for another commit. `turn` is the number of commits. */
export function filesOutOfTurn(turn: number): readonly string[] {
  return turns.filter((_, index) => index !== turn % turns.length).flat()
}
