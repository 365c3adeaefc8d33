/** A planted bug for each check of teams in the day in the life, and for own entries. */
import type { PlantedBug } from './planted-bug.ts'

const bugs: readonly PlantedBug[] = [
  {
    name: 'removal-ends-no-ticket',
    breaks: 'a removed member goes on with her old ticket',
    file: 'app/members/memberships.ts',
    find: '[writeUserRow, renew, awaitBackup, writeTeamRow]',
    replace: '[writeUserRow, awaitBackup, writeTeamRow]',
    check: 'NO-RIGHT'
  },
  {
    name: 'restore-ends-no-ticket',
    breaks: 'a ticket from before a restore opens a team whose list does not show its user',
    file: 'store/peer/operations/earlier-tickets.ts',
    find: 'atMs > 0) driver',
    replace: 'atMs < 0) driver',
    foundBy: 'nodejs/app/teams/crashes.test.ts'
  },
  {
    name: 'ending-is-not-checked',
    breaks: 'a grant for own entries writes those of others',
    file: 'dynamo/core/members/grants.ts',
    find: 'isOwn(key, grant.ending))',
    replace: 'isOwn(key, grant.ending) || key.length > 0)',
    check: 'FORGED'
  },
  {
    name: 'edit-proves-its-own-author',
    breaks: "a member edits another's text, by an edit whose own id ends in her name",
    file: 'dynamo/core/log-keys.ts',
    find: '  const document = documentOf(key)\n  return document && partsOf(document)?.[1]',
    replace:
      '  const document = item?.includes(0x7e) === true ? key : documentOf(key)\n  return document && partsOf(document)?.[1]',
    check: 'FORGED'
  },
  {
    name: 'last-admin-may-go',
    breaks: 'a team is left without an admin',
    file: 'app/members/team-state.ts',
    find: 'hasAdmin(before) && !hasAdmin(after)',
    replace: '!hasAdmin(before) && !hasAdmin(after)',
    check: 'NO-ADMIN'
  },
  {
    name: 'removal-leaves-the-invitation',
    breaks: 'a removed member comes back with a second account',
    file: 'app/members/team-state.ts',
    find: 'invitation => !ending.has(invitation)',
    replace: '() => true',
    foundBy: 'nodejs/app/teams/arrivals.test.ts'
  },
  {
    name: 'writer-gets-no-grant',
    breaks: 'a page draws a button that is refused',
    file: 'app/members/grants.ts',
    find: "access !== 'read' &&",
    replace: "access === 'own' &&",
    check: 'DENIED'
  },
  {
    name: 'erasing-leaves-lists',
    breaks: 'the entries of a deleted team stay',
    file: 'app/members/erasing.ts',
    find: 'await peer.deleteList(list, options)',
    replace: 'void list',
    check: 'NOT-ERASED'
  },
  {
    name: 'restore-keeps-the-generation',
    breaks: 'a restore gives a founder a generation that had ended',
    file: 'app/teams/team-server.ts',
    find: 'restoredMs > 0 ?',
    replace: 'restoredMs < 0 ?',
    foundBy: 'nodejs/app/teams/crashes.test.ts'
  },
  {
    name: 'login-forgets-the-generation',
    breaks: 'only the login that ends a generation gives the new one',
    file: 'app/teams/team-server.ts',
    find: 'lastEnded < currentGeneration ? currentGeneration :',
    replace: 'lastEnded < currentGeneration ? 0 :',
    check: 'FALLEN'
  },
  {
    name: 'cut-off-call-stays-half-done',
    breaks:
      'a back end is killed in its own call, and the lists never say what the team state says',
    file: 'app/members/unsettled.ts',
    find: 'memberships.settleAll(team)',
    replace: 'Promise.resolve(void team)',
    foundBy: 'simulated/app/teams.test.ts'
  },
  {
    name: 'loss-skips-the-own-list',
    breaks: 'a removed member keeps the team in her list',
    file: 'app/members/memberships.ts',
    find: '[writeUserRow, renew, awaitBackup, writeTeamRow]',
    replace: '[renew, awaitBackup, writeTeamRow]',
    check: 'DISAGREE'
  },
  {
    name: 'login-needs-a-new-generation',
    breaks: 'after a restore, nobody can log in to a full server',
    file: 'app/teams/team-server.ts',
    find: "['ERR_QUOTA', 'ERR_MAX_KEYS']",
    replace: "['ERR_MAX_KEYS']",
    foundBy: 'simulated/app/teams.test.ts'
  }
]

export const teamBugs: readonly PlantedBug[] = bugs.map(bug => ({ ...bug, day: true, teams: true }))
