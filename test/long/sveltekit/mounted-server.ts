/** The recipe's lines that mount the server in SvelteKit, under `vite dev` and with adapter-node. */
import assert from 'node:assert/strict'
import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import type { Browser } from 'playwright'
import { freePorts } from '../../../src/cli/start/listen.ts'
import { Shell, stepsOf } from '../../setup/followed-page.ts'
import { servedPhoto, uploadSource, wholePhoto } from '../../setup/app/photo-trip.ts'
import { poll } from '../../setup/poll.ts'

const ownFiles = {
  'src/hooks.server.js': `export function handle({ event, resolve }) {
    const id = event.cookies.get('user')
    event.locals.user = id && { id }
    return resolve(event)
  }`,
  'src/lib/model.js': `import { counter } from 'dynamesh'
    import { defineModel } from 'dynamesh/teams'
    export const model = defineModel({ collections: { chores: { of: counter() } }, public: { chores: 'write' } })`,
  'src/routes/count/+server.js': `import { counter } from 'dynamesh'
    import { mesh } from '../../lib/server/mesh.js'
    export const GET = async () =>
      Response.json((await (await mesh()).peer.collection('chores', { of: counter() }).get('a')).value)`,
  'src/routes/+page.svelte': `<script>
      import { counter } from 'dynamesh'
      import { openSession } from 'dynamesh/session'
      import { onMount } from 'svelte'
      let path = $state()
      onMount(async () => {
        const session = await openSession()
        await session.peer.collection('chores', { of: counter() }).update('a', (count = 0) => count + 1)
        path = await (${uploadSource})(session)
      })
    </script>
    {#if path}<output>{path}</output>{/if}`
}

/** `app` has SvelteKit and dynamesh installed. Its routes are replaced. */
export async function tryMountedServer(app: string, browser: Browser): Promise<void> {
  rmSync(join(app, 'src/routes'), { recursive: true })
  const printed = stepsOf('web/examples/server-rendering/README.md').filter(({ file }) =>
    file.startsWith('src/')
  )
  const files = {
    ...Object.fromEntries(printed.map(({ file, text }) => [file, text])),
    ...ownFiles
  }
  for (const [file, text] of Object.entries(files)) {
    mkdirSync(dirname(join(app, file)), { recursive: true })
    writeFileSync(join(app, file), text)
  }
  await new Shell(app, 'npx vite build; test ! -e data').succeeds()
  const [port = 0] = await freePorts('127.0.0.1', 1)
  const url = `http://127.0.0.1:${port}/`
  const commands = {
    'vite dev': `exec node_modules/.bin/vite dev --host 127.0.0.1 --port ${port}`,
    'adapter-node': `ORIGIN=${url} HOST=127.0.0.1 PORT=${port} exec node build`
  }

  for (const [name, command] of Object.entries(commands)) {
    const server = new Shell(app, command)
    try {
      await poll(name, () => server.hasPrinted(url.slice(0, -1)))
      await using page = await browser.newPage()
      assert.equal((await fetch(`${url}mesh/session`)).status, 401)
      const countBefore = name === 'vite dev' ? 0 : await countAt(url)
      await page.context().addCookies([{ name: 'user', value: 'ada', url }])
      await page.goto(url, { timeout: 180_000 })
      const path = await page.locator('output').innerText({ timeout: 180_000 })
      assert.deepEqual(await page.evaluate(servedPhoto, path), wholePhoto)
      assert.ok((await countAt(url)) > countBefore)
      await server.stop('SIGTERM')
      assert.doesNotMatch(server.output, /error/i)
      console.log(`ok: with ${name}, a page edits and uploads, and SIGTERM ends the server`)
    } catch (error) {
      console.error(server.output)
      await server.stop('SIGKILL')
      throw error
    }
  }
}

async function countAt(url: string): Promise<number> {
  return (await (await fetch(`${url}count`)).json()) as number
}
