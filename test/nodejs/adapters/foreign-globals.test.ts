/** A peer among the globals of jsdom. `npm run long -- installing jsdom` runs the real jsdom. */
import { spawn } from 'node:child_process'
import { expect, test } from 'vitest'
import { resultOf } from '../../setup/processes/program-process.ts'
import { projectFolder } from '../../setup/project.ts'

test("a page's peer works alone where Uint8Array is replaced, and says why it can neither join nor store", async () => {
  const script = `import { runInNewContext } from 'node:vm'
    const events = new EventTarget()
    Object.assign(globalThis, { addEventListener: events.addEventListener.bind(events), removeEventListener: events.removeEventListener.bind(events) })
    Object.defineProperty(globalThis, 'navigator', { value: { onLine: true } })
    const { createPeer } = await import('./src/entry/browser.ts')
    globalThis.Uint8Array = runInNewContext('Uint8Array')
    const peer = await createPeer({ cluster: 'shop', storage: 'memory' })
    await peer.put('cart', null, 'milk')
    console.log((await peer.get('cart')).texts[0])
    await peer.stop()
    for (const options of [{ storage: 'memory', join: '/ip4/127.0.0.1/tcp/4302/ws' }, { storage: 'data' }])
      await createPeer({ cluster: 'shop', ...options }).catch(error => console.log(error.code, error.message))
    process.exit()`
  const { text, stderr } = await resultOf(
    spawn(process.execPath, ['--input-type=module', '-e', script], { cwd: projectFolder })
  )
  expect(text, stderr).toMatch(/^milk\nERR_CONFIG .*jsdom.*\nERR_IDB_UNAVAILABLE .*jsdom.*'memory'/)
})

test('values reach other peers of a test cluster where Uint8Array is replaced, whoever has encoded them', async () => {
  const script = `import { runInNewContext } from 'node:vm'
    globalThis.Uint8Array = runInNewContext('Uint8Array')
    const { testCluster } = await import('./src/entry/testing.ts')
    const { encrypted, text } = await import('./src/entry/public.ts')
    const codec = { encode: value => new TextEncoder().encode(value), decode: bytes => new TextDecoder().decode(bytes) }
    const keys = [{ id: 'k', key: crypto.getRandomValues(new Uint8Array(32)) }]
    const cluster = await testCluster()
    const [ada, ben] = [await cluster.device(), await cluster.device()]
    const [id, value] = ['i'.repeat(100), 'v'.repeat(100)]
    for (const options of [{ of: text() }, { of: encrypted(text(), keys) }, { codec, merge: 'last-write-wins' }]) {
      const name = crypto.randomUUID()
      await ada.collection(name, options).update(id, () => value)
      console.log((await ben.collection(name, options).get(id)).value === value)
    }
    for (const given of [value, Buffer.from(value)]) {
      const key = crypto.randomUUID()
      await ada.put(key, null, given)
      await ada.update(id + key, () => given)
      console.log((await ben.get(key)).texts[0] === value && (await ben.get(id + key)).texts[0] === value)
    }
    await cluster.stop()`
  const { text, stderr } = await resultOf(
    spawn(process.execPath, ['--input-type=module', '-e', script], { cwd: projectFolder })
  )
  expect(text, stderr).toBe('true\n'.repeat(5))
})
