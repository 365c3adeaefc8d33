import { readFile, stat, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { termsOf } from '../../../src/dynamo/core/members/ticket.ts'
import { parseTicketText } from '../../../src/store/engine/access/ticket-text.ts'
import { errorOf, startPeer, temporaryFolder, until } from '../../setup/peers.ts'
import { RunningPeer, runProcess } from '../../setup/processes/program-process.ts'
import { runCommand } from '../../setup/processes/test-terminal.ts'

test('an operator makes a key, admits an edge peer and revokes a client, and only its user can read the files', async () => {
  const folder = await temporaryFolder()
  const [keyFile, ticketFile, data] = [
    join(folder, 'shop.key'),
    join(folder, 'edge.ticket'),
    join(folder, 'data')
  ]
  const printed = async (...words: readonly string[]): Promise<string> => {
    const { code, text, stderr } = await runCommand(words)
    expect(code, stderr).toBe(0)
    return text.trim()
  }
  const authority = await printed('key', keyFile)
  expect(await printed('key', keyFile)).toBe(authority)
  const asEdge = ['--cluster', 'test', '--authority', authority, '--ticket-file', ticketFile]
  const asOperator = ['--cluster', 'test', '--key-file', keyFile]
  const peerId = (await runProcess(['id', '--data', data])).text.trim()
  expect(
    (await runProcess(['start', '--data', data, '--port', '0', '--ws-port', '0', ...asEdge])).stderr
  ).toContain(peerId)
  await writeFile(ticketFile, await printed('ticket', peerId, '--role', 'replica', ...asOperator))
  const edge = new RunningPeer(data, asEdge)
  onTestFinished(async () => void (await edge.stop()))
  const [address = ''] = await edge.addresses()
  expect(await printed('id', '--data', data)).toBe(peerId)

  const client = await startPeer({
    authority,
    join: [address],
    ticket: asked =>
      printed(
        'ticket',
        asked.peerId,
        '--write',
        'inbox',
        '--lifetime',
        '2d',
        '--requests',
        '50',
        '--items-max',
        '1',
        ...asOperator
      )
  })
  const exact = await printed('ticket', client.peerId, '--read', 'news', '--exact', ...asOperator)
  expect(termsOf(parseTicketText(exact).ticket)?.grants).toMatchObject([
    { read: true, exact: true }
  ])
  const cart = await printed('ticket', client.peerId, '--read', '["user:4","cart"]', ...asOperator)
  expect(termsOf(parseTicketText(cart).ticket)?.grants).toEqual([
    { prefix: new TextEncoder().encode('user:4/cart'), listBytes: 6, read: true, write: false }
  ])
  await client.put('inbox/1', null, 'hello')
  expect((await errorOf(() => client.get('inbox/1'))).code).toBe('ERR_FORBIDDEN')
  expect(await printed('get', 'inbox/1', '--data', data)).toBe('hello')
  await client.put(['inbox', 'first'], null, 'hello')
  expect((await errorOf(() => client.put(['inbox', 'second'], null, 'hello'))).code).toBe(
    'ERR_LIST_FULL'
  )
  expect(await printed('top', '--data', data)).toMatch(
    new RegExp(`heaviest clients\\n.*\\n.* ${client.peerId}\\n`)
  )
  expect((await runCommand(['revoke', client.peerId, '--data', data])).stderr).toMatch(
    /role operator[^]*--key-file/
  )
  expect(
    await printed('revoke', client.peerId, '--tickets', '--join', address, ...asOperator)
  ).toBe(`${client.peerId} needs a new ticket`)
  expect(await printed('revoke', client.peerId, '--join', address, ...asOperator)).toBe(
    `${client.peerId} is revoked`
  )
  await until(client, () => client.status().connections.length === 0)

  await edge.stop()
  expect(JSON.parse((await runProcess(['id', '--data', data, '--json'])).text)).toEqual({ peerId })

  for (const path of [keyFile, data]) expect((await stat(path)).mode & 0o077).toBe(0)
  const key = (await readFile(keyFile, 'utf8')).trim()
  for (const words of [
    ['key', key],
    ['ticket', client.peerId, '--cluster', 'test', '--key-file', key]
  ]) {
    const refusal = (await runCommand(words, { folder })).stderr
    expect(refusal).toMatch(/not the key itself/)
    expect(refusal).not.toContain(key)
  }
})
