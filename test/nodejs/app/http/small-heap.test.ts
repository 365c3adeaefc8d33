/**
 * A real server with a heap of 256 MB lives through what would take several times as much at once.
 */
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { createSecret } from '../../../../src/platforms/secret.ts'
import { temporaryFolder } from '../../../setup/peers.ts'
import { RunningProgram } from '../../../setup/processes/program-process.ts'
import { long } from '../../../setup/sample.ts'

type Send = (method: string, path: string, body?: string) => Promise<Response>

const patiently = '?timeoutMs=600000'
const slow = { ...long, timeout: 600_000 }
const times = <Result>(
  count: number,
  action: (index: number) => Promise<Result>
): Promise<Result[]> => Promise.all(Array.from({ length: count }, (_, index) => action(index)))

async function smallServer(): Promise<Send> {
  const [folder, token] = [await temporaryFolder(), createSecret()]
  const [tokenFile, types] = [join(folder, 'token'), join(folder, 'types.mjs')]
  const library = new URL('../../../../src/entry/public.ts', import.meta.url).href
  await writeFile(tokenFile, token)
  await writeFile(
    types,
    `import { json } from '${library}'\nexport const collections = { logs: { codec: json(), merge: 'last-write-wins' } }`
  )
  const ports = ['--port', '0', '--ws-port', '0', '--http-port', '0']
  const files = [
    '--data',
    join(folder, 'data'),
    '--http-token-file',
    tokenFile,
    '--http-collections',
    types
  ]
  const server = new RunningProgram(['start', '--cluster', 'shop', ...ports, ...files], undefined, {
    nodeFlags: ['--max-old-space-size=256']
  })
  onTestFinished(async () => void (server.child.kill('SIGKILL') && (await server.ended)))
  const url = String((await server.event(({ event }) => event === 'http'))['url'])
  return (method, path, body) =>
    fetch(url + path, {
      method,
      ...(body !== undefined && { body }),
      headers: { authorization: `Bearer ${token}`, connection: 'close' }
    })
}

/** Opens a feed, and returns a function that reads on until the feed has said some words. */
async function follow(send: Send, list: string): Promise<(words: string) => Promise<void>> {
  const reader = (
    (await send('GET', `/lists/${list}/changes`)).body as ReadableStream<Uint8Array>
  ).getReader()
  return async words => {
    for (let said = ''; !said.includes(words);) {
      const { value } = await reader.read()
      if (value === undefined) throw new Error(`the feed has ended before ${words}`)
      said = said.slice(-words.length) + Buffer.from(value).toString('latin1')
    }
  }
}

test(
  'entries that take 22 MB each when they are decoded are written at once, and read in pages',
  slow,
  async () => {
    const send = await smallServer()
    const value = `[${'{},'.repeat(349_000)}0]`
    const statuses = await times(
      14,
      async id => (await send('PUT', `/collections/logs/entries/${id}${patiently}`, value)).status
    )
    expect(new Set(statuses)).toEqual(new Set([200]))
    const page = await (await send('GET', `/collections/logs/entries${patiently}`)).text()
    expect([page.length <= 4 * 1024 * 1024, /"next":"[^"]+"/.test(page)]).toEqual([true, true])
  }
)

test(
  '500 streams that have read a long list stay open, and all get a value of 1 MiB',
  slow,
  async () => {
    const send = await smallServer()
    for (let round = 0; round < 10; round++)
      await times(50, async item =>
        (
          await send('PUT', `/lists/chat/items/${round}-${item}${patiently}`, 'x'.repeat(300))
        ).text()
      )
    const feeds: ((words: string) => Promise<void>)[] = []
    while (feeds.length < 500) {
      feeds.push(await follow(send, 'chat'))
      await feeds.at(-1)?.('"isCurrent":true')
    }
    const hearing = Promise.all(feeds.map(readUntil => readUntil('the end')))
    await send('PUT', `/lists/chat/items/long${patiently}`, `😀${'x'.repeat(1_000_000)}the end`)
    await hearing
    expect((await send('GET', `/keys/none${patiently}`)).status).toBe(404)
  }
)
