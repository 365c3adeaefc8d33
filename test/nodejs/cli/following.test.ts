/** `dynamesh start` with the link of a group with people. */
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { writeFileSync } from 'node:fs'
import { httpMailbox } from '../../../src/adapters/mailbox/http-mailbox.ts'
import { systemClock } from '../../../src/adapters/system/system-clock.ts'
import { createInvite, createPeer, inviteLink } from '../../../src/entry/nodejs.ts'
import { startRelay } from '../../../src/entry/relay.ts'
import { allEntries, currentEntries } from '../../../src/groups/people/cards/directory.ts'
import { believedPeople } from '../../../src/groups/people/cards/signed-cards.ts'
import { newPerson, type KnownGroup, type Stored } from '../../../src/groups/people/records/host.ts'
import { groupWithId } from '../../../src/groups/people/records/membership.ts'
import { StandaloneDevice } from '../../../src/groups/people/standalone-device.ts'
import { realEnvironment } from '../../../src/store/support/environment.ts'
import { temporaryFolder } from '../../setup/peers.ts'
import { RunningProgram } from '../../setup/processes/program-process.ts'
import { runCommand } from '../../setup/processes/test-terminal.ts'
import { until } from '../../setup/until.ts'

function inMemory<Value>(first: Value): Stored<Value> {
  let value = first
  return { read: async () => value, update: async change => (value = change(value)) }
}

/** Ada's group at a real relay, and the means to run an always-on copy of it. */
async function flat() {
  const folder = await temporaryFolder()
  const relay = await startRelay({ port: 0, host: '127.0.0.1', mailboxes: join(folder, 'relay') })
  onTestFinished(() => relay.stop())
  const ada = new StandaloneDevice({
    environment: realEnvironment,
    relays: undefined,
    groups: inMemory<readonly KnownGroup[]>([]),
    person: inMemory(newPerson),
    mailbox: (url, id) => httpMailbox(url, id, systemClock()),
    warn: () => undefined,
    createPeer,
    optionsOf: invite => ({
      ...invite,
      storage: join(folder, invite.cluster),
      mailbox: true,
      durable: false,
      listen: []
    })
  })
  const group = ada.person.own({
    id: 'flat',
    name: '',
    invite: createInvite({ relays: relay.url }),
    movingFrom: []
  })
  await ada.host.groups.update(() => [group])
  onTestFinished(() => ada.stop('flat'))
  const [linkFile, data] = [join(folder, 'flat.link'), join(folder, 'copy')]
  writeFileSync(linkFile, inviteLink('https://app.example', group.invite))
  const start = (): RunningProgram => {
    const copy = new RunningProgram(['start', '--invite-file', linkFile, '--data', data])
    onTestFinished(async () => void (await copy.stop()))
    return copy
  }
  const writeUnderNewLink = async (key: string): Promise<void> => {
    await ada.person.replaceLink('flat')
    await (await ada.open('flat')).put(key, null, 'there')
  }
  const arrived = (key: string) =>
    until(async () => (await runCommand(['get', key, '--data', data])).text === 'there')
  const untilListed = () =>
    until(async () => (await currentEntries(await ada.open('flat'), group)).length === 2)
  return { ada, data, start, writeUnderNewLink, arrived, untilListed }
}

test('an always-on copy follows its group to a new link, also if it was off meanwhile', async () => {
  const { data, start, writeUnderNewLink, arrived, untilListed } = await flat()
  const copy = start()
  await untilListed()
  await writeUnderNewLink('tea')
  await arrived('tea')
  await copy.stop()
  await writeUnderNewLink('jam')
  start()
  await arrived('jam')
  expect(await runCommand(['get', 'tea', '--data', data])).toMatchObject({ text: 'there' })
}, 240_000)

test('an always-on copy follows a group with roles, also as a viewer, until it is removed', async () => {
  const { ada, data, start, arrived, untilListed } = await flat()
  const write = async (key: string) => (await ada.open('flat')).put(key, null, 'there')
  const putAtCopy = () => runCommand(['put', 'rum', '--value', 'there', '--data', data])
  const listedCopy = async () => {
    const entries = await allEntries(await ada.open('flat'))
    return (
      await believedPeople(ada.host, await groupWithId(ada.host, 'flat'), entries)
    ).members.at(-1)
  }
  const copy = start()
  await untilListed()
  const copyId = (await listedCopy())?.id ?? ''
  await ada.person.invite('flat', { name: 'Ben', page: 'https://app.example' })
  await write('tea')
  await arrived('tea')

  await ada.person.setRole('flat', copyId, 'viewer')
  await write('jam')
  await arrived('jam')
  await arrived('tea')
  expect((await putAtCopy()).stderr).toContain('ERR_READ_ONLY')
  expect(await listedCopy()).toMatchObject({ name: 'Always-on copy', role: 'viewer' })

  await copy.stop()
  await ada.person.setRole('flat', copyId, 'member')
  await write('oil')
  const restarted = start()
  await arrived('oil')
  expect(await putAtCopy()).toMatchObject({ code: 0 })

  await ada.person.remove('flat', copyId)
  await write('gin')
  await until(async () =>
    (await runCommand(['status', '--data', data])).text.includes('no longer in the group')
  )
  await arrived('tea')
  expect((await runCommand(['get', 'gin', '--data', data])).stderr).toContain('ERR_NOT_FOUND')
  expect(await restarted.stop()).toBe(0)
}, 240_000)
