/** Commands that join by an invite link, or at a relay. */
import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, expect, onTestFinished, test } from 'vitest'
import {
  createInvite,
  createPeer,
  inviteLink,
  readOnlyInvite,
  replaceInvite
} from '../../../src/entry/nodejs.ts'
import { startRelay } from '../../../src/entry/relay.ts'
import { newFolder } from '../../setup/folders.ts'
import { RunningProgram } from '../../setup/processes/program-process.ts'
import { runCommand } from '../../setup/processes/test-terminal.ts'
import { until } from '../../setup/until.ts'
import { withModel } from './operator/book.ts'
import { secretsOf } from './operator/model.ts'

const folder = newFolder('invite')
const relay = await startRelay({ port: 0, host: '127.0.0.1', mailboxes: join(folder, 'relay') })
afterAll(async () => {
  await relay.stop()
  rmSync(folder, { recursive: true, force: true })
})

function saved(name: string, text: string): string {
  writeFileSync(join(folder, name), text)
  return join(folder, name)
}

const invite = createInvite({ relays: relay.url })
const link = inviteLink('https://list.example/', invite)
const linkFile = saved('friends.link', `# Our list\r\n${link}\r\n`)

test('start keeps a copy after the founder has gone, and other commands reach it by the link', async () => {
  const founder = await createPeer({ ...invite, storage: 'memory' })
  onTestFinished(() => founder.stop({ discard: true }))
  await founder.put('cart', null, 'tea')
  const data = join(folder, 'copy')
  const copy = new RunningProgram(['start', '--invite-file', linkFile, '--data', data])
  onTestFinished(async () => void (await copy.stop()))
  await copy.event(line => line.event === 'ready')
  await until(() => founder.group().snapshot().isShared)
  await founder.stop()

  const environment = { DYNAMESH_INVITE: link }
  const patient = ['--timeout', '1m']
  expect(await runCommand(['get', 'cart', ...patient], { environment })).toMatchObject({
    text: 'tea'
  })
  const put = ['put', 'cart', '--value', 'jam', '--invite-file', linkFile, ...patient]
  expect(await runCommand(put)).toMatchObject({ code: 0 })
  expect(await runCommand(['get', 'cart', '--data', data], { environment })).toMatchObject({
    text: 'jam'
  })
  expect(JSON.stringify([copy.lines, copy.notes])).not.toContain(invite.secret)
}, 240_000)

test('a command decrypts the entries of a group whose link was replaced', async () => {
  const group = replaceInvite(createInvite({ relays: relay.url }))
  // An export asks servers for the names of the lists, so this member is an always-on copy.
  const member = await createPeer({ ...group, storage: join(folder, 'replaced'), durable: true })
  onTestFinished(() => member.stop({ discard: true }))
  await secretsOf(member).put('door', { pin: '1234' })
  const environment = { DYNAMESH_INVITE: inviteLink('', group) }
  const words = ['export', '--list', 'secrets', '--timeout', '1m', ...withModel]
  const { text, stderr } = await runCommand(words, { environment })
  expect(text, stderr).toContain('"pin":"1234"')
}, 240_000)

test('a command that needs a member says that a read-only link reaches none', async () => {
  const environment = { DYNAMESH_INVITE: inviteLink('', readOnlyInvite(invite)) }
  expect((await runCommand(['get', 'cart'], { environment })).stderr).toContain('read-only link')
})

test.each(['full', 'read-only'])(
  'start with a %s link gets the data from the mailbox',
  async kind => {
    const group = createInvite({ relays: relay.url })
    const founder = await createPeer({ ...group, storage: 'memory', mailbox: true })
    onTestFinished(() => founder.stop({ discard: true }))
    await founder.put('cart', null, 'tea')
    await until(() => founder.group().snapshot().isInMailbox)
    await founder.stop()
    const data = join(folder, kind)
    const file = saved(
      'late.link',
      inviteLink('https://list.example/', kind === 'full' ? group : readOnlyInvite(group))
    )
    const copy = new RunningProgram(['start', '--invite-file', file, '--data', data, '--mailbox'])
    onTestFinished(async () => void (await copy.stop()))
    await copy.event(line => line.event === 'ready')
    await until(async () => (await runCommand(['get', 'cart', '--data', data])).text === 'tea')
  },
  240_000
)

test('flags and a configuration file name relays and full replication without a link', async () => {
  const secretFile = saved('club.secret', createInvite({ relays: relay.url }).secret)
  const config = {
    cluster: 'club',
    relay: [relay.url],
    replicas: 'all',
    secretFile,
    data: join(folder, 'club'),
    port: 0,
    wsPort: 0
  }
  const server = new RunningProgram([
    'start',
    '--config',
    saved('club.json', JSON.stringify(config))
  ])
  onTestFinished(async () => void (await server.stop()))
  await server.event(line => line.event === 'ready')
  const flags = `--cluster club --relay ${relay.url} --replicas all --timeout 1m`.split(' ')
  expect(
    await runCommand(['put', 'cart', '--value', 'tea', '--secret-file', secretFile, ...flags])
  ).toMatchObject({ code: 0 })
  expect((await runCommand(['get', 'cart', '--data', config.data])).text).toBe('tea')
  expect((await runCommand(['ring', '--data', config.data])).text).toContain('on every member')
}, 240_000)

test.each([
  ['a link that is cut short', ['--invite-file', saved('cut', link.slice(0, -3))], /cut short/],
  [
    'an invitation',
    ['--invite-file', saved('guest', 'https://a.example/#invitation=ab')],
    /one person/
  ],
  ['a file with only the secret', ['--invite-file', saved('bare', invite.secret)], /has no invite/],
  ['a link beside --cluster', ['--invite-file', linkFile, '--cluster', 'shop'], /Both --cluster/],
  ['a link in place of its file', ['--invite-file', link], /takes a file's name/],
  ['a link as an argument', [link], /--invite-file/],
  ['a link after --invite', ['--invite', link], /--invite-file/],
  ['a link after --join', ['--join', link], /--invite-file/],
  ['a link after --relay', ['--invite-file', linkFile, '--relay', link], /relay/]
])('start refuses %s, and does not print the secret', async (_what, words, why) => {
  const { code, text, stderr } = await runCommand(['start', '--verbose', ...words], { folder })
  expect(code).not.toBe(0)
  expect(stderr).toMatch(why)
  expect(text + stderr).not.toContain(invite.secret)
})

test('an export from a group without an always-on copy says how to start one, and that works', async () => {
  const group = createInvite({ relays: relay.url })
  const phone = await createPeer({ ...group, storage: 'memory' })
  onTestFinished(() => phone.stop({ discard: true }))
  await phone.put(['notes', 'door'], null, 'blue')
  const file = saved('phones.link', inviteLink('https://list.example/', group))
  const exported = (...more: string[]) => runCommand(['export', '--list', 'notes', ...more])
  const remedy = /always-on copy.*dynamesh start --invite-file.*--data/s
  expect((await exported('--invite-file', file, '--timeout', '1m')).stderr).toMatch(remedy)
  await until(() => phone.group().snapshot().isInMailbox)
  await phone.stop()
  expect((await exported('--invite-file', file, '--timeout', '1s')).stderr).toMatch(remedy)

  const data = join(folder, 'for-export')
  const copy = new RunningProgram(['start', '--invite-file', file, '--data', data])
  onTestFinished(async () => void (await copy.stop()))
  await copy.event(line => line.event === 'ready')
  await until(async () => (await exported('--data', data)).text.includes('blue'))
}, 240_000)

test('a copy that has not got the data of its group exports nothing, and fails', async () => {
  const gone = await startRelay({ port: 0, host: '127.0.0.1' })
  await gone.stop()
  const file = saved('gone.link', inviteLink('', createInvite({ relays: gone.url })))
  const data = join(folder, 'early')
  const copy = new RunningProgram(['start', '--invite-file', file, '--data', data])
  onTestFinished(async () => void (await copy.stop()))
  await copy.event(line => line.event === 'ready')
  const { stderr } = await runCommand(['export', '--collection', 'notes', '--data', data])
  expect(stderr).toContain('ERR_NOT_KNOWN_YET')
}, 240_000)
