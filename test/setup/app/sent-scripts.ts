/** The scripts of a built starter as they travel. `fetch` would unpack them, and hide their size. */
import { once } from 'node:events'
import { globSync, readFileSync, rmSync } from 'node:fs'
import { request as httpRequest, type IncomingMessage } from 'node:http'
import { request as httpsRequest } from 'node:https'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { brotliDecompressSync, gunzipSync } from 'node:zlib'
import { expect, onTestFinished } from 'vitest'
import { freePorts } from '../../../src/cli/start/listen.ts'
import { newFolder } from '../folders.ts'
import { replaced, runCaddy, runNginx } from '../links/local-proxies.ts'
import { poll } from '../poll.ts'
import { deployFile } from '../scrape.ts'

export interface Site {
  readonly url: string
  readonly certificateFile?: string
}

const encodings = [
  { name: 'br', accepted: 'gzip, deflate, br, zstd', unpack: brotliDecompressSync },
  { name: 'gzip', accepted: 'gzip, deflate', unpack: gunzipSync },
  { name: 'gzip', accepted: 'br;q=0, gzip', unpack: gunzipSync },
  { name: undefined, accepted: 'identity', unpack: (bytes: Buffer) => bytes }
] as const

async function ask(
  { url, certificateFile }: Site,
  path: string,
  headers: Record<string, string>,
  method = 'GET'
): Promise<IncomingMessage & { readonly body: Buffer }> {
  const options = { method, headers, agent: false, family: 4 }
  const request =
    certificateFile === undefined
      ? httpRequest(url + path, options)
      : httpsRequest(url + path, { ...options, ca: readFileSync(certificateFile) })
  const [response] = (await once(request.end(), 'response')) as [IncomingMessage]
  return Object.assign(response, { body: await buffer(response) })
}

/** `app` is the folder of the starter that answers at `site`. */
export async function expectCompressedScripts(app: string, site: Site): Promise<void> {
  const scripts = globSync('**/*.js', { cwd: join(app, 'dist') })
  expect(scripts).toContain('service-worker.js')
  const sent = { br: 0, gzip: 0, identity: 0 }
  for (const script of scripts) {
    const tags = new Set<string>()
    for (const { name, accepted, unpack } of encodings) {
      const asked = { 'accept-encoding': accepted }
      const { headers, body } = await ask(site, `/${script}`, asked)
      const stored = join(app, name === undefined ? 'dist' : `dist-server/${name}`, script)
      expect(body.length).toBe(readFileSync(stored).length)
      expect(unpack(body).equals(readFileSync(join(app, 'dist', script)))).toBe(true)
      expect(headers['content-encoding']).toBe(name)
      const expected = {
        'content-type': 'text/javascript; charset=utf-8',
        'content-length': String(body.length),
        'cache-control': 'public, max-age=0',
        vary: expect.stringMatching(/accept-encoding/i)
      }
      expect(headers).toMatchObject(expected)

      const head = await ask(site, `/${script}`, asked, 'HEAD')
      expect(head.headers).toMatchObject(expected)
      expect(head.headers['content-encoding']).toBe(name)
      const again = await ask(site, `/${script}`, { ...asked, 'if-none-match': `${headers.etag}` })
      expect([again.statusCode, again.headers.vary]).toEqual([304, expected.vary])
      tags.add(`${headers.etag}`)
      if (!accepted.includes('q=0')) sent[name ?? 'identity'] += body.length
    }
    expect(tags.size).toBe(3)
  }
  // At its level 9, Brotli would not save that much.
  expect(sent.br).toBeLessThan(0.87 * sent.gzip)
  expect(sent.gzip).toBeLessThan(0.35 * sent.identity)
  const missing = await ask(site, '/assets/gone.js', { 'accept-encoding': 'br' })
  expect([missing.statusCode, missing.headers['content-encoding']]).toEqual([404, undefined])
}

/** Runs a file of `src/cli/deploy/` before the app, without its passwords, until the test ends. */
export async function behindProxy(file: string, appUrl: string): Promise<Site> {
  const folder = newFolder('proxy')
  const [port = 0] = await freePorts('127.0.0.1', 1)
  const text = replaced(deployFile(file), [
    [/[\d.]+:(3000|4302)/g, `127.0.0.1:${new URL(appUrl).port}`]
  ]).replace(/auth_basic.*|basicauth \{[^}]*\}/g, '')
  const run = file.endsWith('nginx.conf') ? runNginx : runCaddy
  const proxy = await run(text, { folder, host: 'localhost', port })
  onTestFinished(async () => {
    await proxy.stop()
    rmSync(folder, { recursive: true })
  })
  const site = { url: `https://localhost:${port}`, certificateFile: proxy.certificateFile }
  // Caddy listens a moment before it has its certificate.
  await poll('the proxy', () => ask(site, '/login', {}).then(Boolean, () => false))
  return site
}
