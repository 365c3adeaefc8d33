/** A cluster with a secret, from the command line. */
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { temporaryFolder } from '../../setup/peers.ts'
import { runProcess, RunningPeer } from '../../setup/processes/program-process.ts'
import { runCommand } from '../../setup/processes/test-terminal.ts'

vi.setConfig({ testTimeout: 120_000 })

async function secretFile(name: string): Promise<string> {
  const file = join(await temporaryFolder(), name)
  await writeFile(file, (await runCommand(['secret'])).text)
  return file
}

async function start(words: readonly string[]): Promise<RunningPeer> {
  const peer = new RunningPeer(join(await temporaryFolder(), 'data'), [
    '--cluster',
    'guarded',
    ...words
  ])
  onTestFinished(async () => void (await peer.stop()))
  await peer.ready()
  return peer
}

describe('a secret on the command line', () => {
  test('admits only peers and clients that have it', async () => {
    const file = await secretFile('shop.secret')
    const first = await start(['--secret-file', file])
    const [address = ''] = await first.addresses()
    const second = await start(['--secret-file', file, '--join', address])
    await second.knows([first])
    const client = ['--join', address, '--cluster', 'guarded']
    expect(
      (await runProcess(['put', 'hello', '--value', 'world', ...client, '--secret-file', file]))
        .code
    ).toBe(0)
    expect((await runProcess(['get', 'hello', ...client, '--secret-file', file])).text).toBe(
      'world'
    )
    for (const words of [client, [...client, '--secret-file', await secretFile('other.secret')]]) {
      const refused = await runProcess(['get', 'hello', ...words])
      expect(refused.text).toBe('')
      expect(refused.stderr).toMatch(/secret/)
      expect(refused.code).not.toBe(0)
    }
    const secret = (await readFile(file, 'utf8')).trim()
    for (const peer of [first, second])
      expect(JSON.stringify([peer.lines, peer.notes])).not.toContain(secret)
  })

  test('that is missing or wrong makes start exit with 1 and say what to do', async () => {
    const first = await start(['--secret-file', await secretFile('shop.secret')])
    const [address = ''] = await first.addresses()
    for (const words of [[], ['--secret-file', await secretFile('other.secret')]]) {
      const place = [
        '--data',
        join(await temporaryFolder(), 'data'),
        '--port',
        '0',
        '--ws-port',
        '0'
      ]
      const refused = await runProcess([
        'start',
        '--cluster',
        'guarded',
        '--join',
        address,
        ...place,
        ...words
      ])
      expect(refused.code, refused.stderr).toBe(1)
      expect(refused.stderr).toMatch(/know the secret|refused this one: .*secret/)
      expect(refused.stderr).toMatch(/--secret-file/)
      expect(refused.stderr.match(/ERR_NOT_ADMITTED/g), 'told once').toHaveLength(1)
    }
  })

  test('is needed to be reached from other machines', async () => {
    const refused = await runCommand(
      ['start', '--cluster', 'guarded', '--host', '0.0.0.0', '--port', '0', '--ws-port', '0'],
      {
        folder: await temporaryFolder()
      }
    )
    expect(refused.code).not.toBe(0)
    expect(refused.stderr).toMatch(/ERR_SECRET_REQUIRED/)
    expect(refused.stderr).toMatch(/--secret-file.*--open/)
  })

  test('is not printed when it is passed instead of its file name', async () => {
    const secret = (await runCommand(['secret'])).text.trim()
    for (const given of [secret, secret.repeat(20)]) {
      const refused = await runCommand(
        ['start', '--cluster', 'guarded', '--verbose', '--secret-file', given],
        { folder: await temporaryFolder() }
      )
      expect(refused.code).not.toBe(0)
      expect(refused.stderr).toMatch(/--secret-file .*not the secret itself/)
      expect(refused.stderr + refused.text).not.toContain(secret)
    }
  })

  test('is refused where its file is empty or weak, without being quoted', async () => {
    const file = join(await temporaryFolder(), 'weak')
    for (const weak of ['', 'swordfish\n']) {
      await writeFile(file, weak)
      const refused = await runCommand(
        ['start', '--cluster', 'guarded', '--port', '0', '--ws-port', '0', '--secret-file', file],
        {
          folder: await temporaryFolder()
        }
      )
      expect(refused.stderr).toMatch(/ERR_SECRET_WEAK/)
      expect(refused.stderr).not.toContain('swordfish')
    }
  })
})
