/**
 * Each line with which Upgrading mends a program of 0.8.0 or 0.9.0 is taken from that page, and is compiled
 * or run.
 */
import { join } from 'node:path'
import { runInThisContext } from 'node:vm'
import { expect, onTestFinished, test, vi } from 'vitest'
import { httpMailbox } from '../../../src/adapters/mailbox/http-mailbox.ts'
import { LoadShedding } from '../../../src/dynamo/protocol/requests/load-shedding.ts'
import type { GroupState, Peer } from '../../../src/entry/public.ts'
import type { RelayMailboxOptions } from '../../../src/entry/relay.ts'
import { goodLine } from '../../../src/simulation/cluster/relay-line.ts'
import { ada, clusterOf } from '../../setup/dynamo/cast.ts'
import { mailboxGroup } from '../../setup/groups/mailbox-group.ts'
import { MailboxWriter } from '../../setup/relay/mailbox-writer.ts'
import { temporaryFolder } from '../../setup/peers.ts'
import { projectFolder, readText } from '../../setup/project.ts'
import { mailboxSocket, testRelay } from '../../setup/relay/relay-fixtures.ts'
import { releases } from '../../setup/releases/fixtures.ts'
import { virtualClock } from '../../setup/virtual-clock.ts'
import {
  compilerErrors,
  declarationsOf,
  installDeclarations,
  workspaceIn,
  type Files
} from './programs.ts'

/** Returns the code on the page that begins with `start`. */
function line(start: string): string {
  const spans = readText('docs/upgrading.md').matchAll(/`([^`\n]+)`/g)
  const found = [...spans].map(([, code = '']) => code).find(code => code.startsWith(start))
  if (found === undefined) throw new Error(`Upgrading has no line that begins with ${start}`)
  return found.replaceAll('\\|', '|')
}

test('the line for an overload lets a put wait', async () => {
  const put = runInThisContext(
    `async (peer, key, context, value) => ${line('await peer.put(key')}`
  ) as (peer: Peer, key: string, context: null, value: string) => Promise<unknown>
  const cluster = await clusterOf(1)
  const spy = vi.spyOn(LoadShedding.prototype, 'takes').mockReturnValue(false)
  onTestFinished(() => spy.mockRestore())
  await expect(cluster.ask(ada, peer => peer.put('a', null, 'x'))).rejects.toMatchObject({
    code: 'ERR_OVERLOADED'
  })
  cluster.time.after(2000, () => spy.mockRestore())
  expect(await cluster.ask(ada, peer => put(peer, 'a', null, 'x'))).toMatchObject({ durable: true })
})

test("the line for 'checking' shows the loading screen once", async () => {
  const next = runInThisContext(`(isLoading, state) => ${line('isLoading &&=')}`) as (
    isLoading: boolean,
    state: GroupState
  ) => boolean
  const { cluster, lines, ada: phone } = mailboxGroup()
  lines.set(phone, { ...goodLine(), delayMs: 500 })
  cluster.start(phone)
  const states: GroupState[] = []
  await cluster.ask(phone, async peer => {
    states.push(peer.group().snapshot())
    peer.group().subscribe(state => states.push(state))
  })
  await cluster.run(15_000)
  await cluster.ask(phone, async peer => peer.cutNetwork(true))
  await cluster.run(1000)
  await cluster.ask(phone, async peer => peer.cutNetwork(false))
  await cluster.run(15_000)
  const changes = (screens: readonly boolean[]) =>
    screens.filter((isLoading, index) => isLoading !== screens[index - 1])
  const unmended = states.map(({ isKnown, mailbox }) => !isKnown || mailbox === 'checking')
  expect(changes([true, ...unmended])).toEqual([true, false, true, false])
  const mended = [true]
  for (const state of states) mended.push(next(mended.at(-1) === true, state))
  expect(changes(mended)).toEqual([true, false])
})

test('the lines for wrappers compile with 0.9.0, which the wrappers of 0.8.0 do not, and today', async () => {
  const workspace = workspaceIn(await temporaryFolder())
  const head = [
    "import type { GroupOptions, Peer } from 'dynamesh'",
    "import { openGroups, type Groups, type GroupsOptions } from 'dynamesh/groups'",
    'declare const peer: Peer, relays: string'
  ]
  const mended = [...head, line('const open:'), line('const group:')].join('\n')
  const unmended = [
    ...head,
    'const open: typeof openGroups = options => openGroups({ ...options, relays })',
    "const group: Peer['group'] = options => peer.group(options)"
  ].join('\n')
  const programs = { 'mended.mts': mended, 'web/mended.ts': mended, 'unmended.mts': unmended }
  const errorsWith = (name: string, declarations: Files): Set<string> => {
    installDeclarations(join(workspace, name), declarations)
    const errors = compilerErrors(join(workspace, name), programs)
    return new Set(errors.flatMap(error => /^\S+\(\d+/.exec(error) ?? []))
  }
  const released = releases.find(({ name }) => name === '717d55c')
  expect(errorsWith('released', released?.json<Files>('declarations.json.gz') ?? {})).toEqual(
    new Set(['unmended.mts(4', 'unmended.mts(5'])
  )
  expect(errorsWith('today', declarationsOf(projectFolder))).toEqual(new Set())
}, 60_000)

test('fakes of People compile today as with 0.9.0, and the line mends a fake of the inferred type', async () => {
  const workspace = workspaceIn(await temporaryFolder())
  const calls = 'name setName of remove handOver moveToRelays deviceLink linkDevice'.split(' ')
  const fakes = [
    "import { openGroups, type Groups, type GroupsWithPeople } from 'dynamesh/groups'",
    "import { people, type People } from 'dynamesh/groups/people'",
    "import { useOwnName } from 'dynamesh/groups/react'",
    'declare const plain: Groups, call: () => never',
    `class FakePeople implements People { ${calls.map(name => `${name} = call`).join('; ')} }`,
    'const fake: GroupsWithPeople = { ...plain, people: new FakePeople() }',
    'useOwnName(fake)'
  ]
  const inferring = (first: string): string =>
    [...fakes, first, 'const faked: typeof groups = fake'].join('\n')
  const programs = {
    'web/mended.ts': inferring(line('const groups: GroupsWithPeople')),
    'web/unmended.ts': inferring('const groups = openGroups({ people })')
  }
  const errorsWith = (name: string, declarations: Files): readonly string[] => {
    installDeclarations(join(workspace, name), declarations)
    const errors = compilerErrors(join(workspace, name), programs)
    return errors.flatMap(error => /^\S+\(\d+/.exec(error) ?? [])
  }
  const released = releases.find(({ name }) => name === '717d55c')
  expect(errorsWith('released', released?.json<Files>('declarations.json.gz') ?? {})).toEqual([])
  expect(errorsWith('today', declarationsOf(projectFolder))).toEqual(['web/unmended.ts(9'])
}, 60_000)

test('the line for a relay refuses the sockets of mailboxes, and takes an append by POST', async () => {
  const options = runInThisContext(`({ ${line('admit:')} })`) as Pick<RelayMailboxOptions, 'admit'>
  const relay = await testRelay({ mailboxes: { storage: await temporaryFolder(), ...options } })
  const writer = new MailboxWriter()
  const mailbox = httpMailbox(relay.url, writer.id, virtualClock())
  expect(await writer.append(mailbox)).toEqual({ status: 'stored' })
  expect((await mailboxSocket(`${relay.url}/mailboxes/${writer.id}`, {})).first).toBe('closed')
})
