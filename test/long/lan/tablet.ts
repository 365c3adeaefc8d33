/** `https://shop.example` in the cloud, and Chromium on a machine of the LAN. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { request as httpRequest } from 'node:http'
import { createServer, type Server } from 'node:https'
import { join } from 'node:path'
import { chromium, type Page } from 'playwright'
import { ensureBrowser } from '../../setup/browser.ts'
import { ensurePrograms } from '../../setup/debian.ts'
import { launchOptions } from '../../setup/launch.ts'
import { poll } from '../../setup/poll.ts'
import { cloudIp, folderWith, guideFile, run, shell, type Machine } from './site.ts'

const origin = 'https://shop.example'
/** Chromium and its headless shell have different flags for this policy. */
const withoutUdp = [
  '--webrtc-ip-handling-policy=disable_non_proxied_udp',
  '--force-webrtc-ip-handling-policy=disable_non_proxied_udp'
]

/** Builds the page as the guide says. `/mesh` leads to the box, like a proxy with a certificate. */
export async function publish(files: Readonly<Record<string, string>>): Promise<Server> {
  const folder = folderWith('page', {
    ...files,
    'package.json': '{ "type": "module" }',
    'vite.config.js': guideFile('vite.config.js')
  })
  await run(folder, '/run/node_modules/.bin/vite build').succeeds()
  ensurePrograms({ openssl: 'openssl' })
  const pem = shell(
    'openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=example -keyout -'
  )
  return createServer({ key: pem, cert: pem }, (request, response) => {
    const { url = '/', method, headers } = request
    const file = join(folder, 'dist', url === '/' ? 'index.html' : url)
    const type = file.endsWith('.js') ? 'text/javascript' : 'text/html'
    if (url.startsWith('/mesh/'))
      httpRequest(`http://192.168.1.20:3000${url}`, { method, headers }, answer =>
        answer.pipe(response.writeHead(answer.statusCode ?? 502, answer.headers))
      )
        .on('error', () => response.destroy())
        .end()
    else if (existsSync(file))
      response.writeHead(200, { 'content-type': type }).end(readFileSync(file))
    else response.writeHead(404).end()
  }).listen(443, cloudIp)
}

/** Opens the page in a browser that allows only this transport, once it can load offline. */
export async function openTablet(
  { name, folder }: Machine,
  allowed: 'websocket' | 'webrtc-direct' | 'neither',
  fragment = ''
): Promise<Page> {
  const executablePath = join(folder, 'browser')
  writeFileSync(
    executablePath,
    `#!/bin/sh\nexec ip netns exec ${name} '${ensureBrowser()}' "$@"\n`,
    { mode: 0o755 }
  )
  const flags = [
    '--no-proxy-server',
    '--ignore-certificate-errors',
    `--host-resolver-rules=MAP shop.example ${cloudIp}`,
    `--ip-address-space-overrides=${cloudIp}:443=public`,
    // The page may not edit its SDP offer, so it dials by WebRTC Direct v2.
    '--force-fieldtrials=WebRTC-NoSdpMangleUfrag/Enabled/',
    ...(allowed === 'webrtc-direct' ? [] : withoutUdp)
  ]
  const browser = await chromium.launch({ ...launchOptions(flags), executablePath })
  // Each permission that is not listed is denied.
  const page = await browser.newPage({
    permissions: allowed === 'websocket' ? ['local-network-access'] : []
  })
  page.setDefaultTimeout(120_000)
  await page.goto(`${origin}/#${fragment}`)
  await poll('the service worker', () =>
    page.evaluate(
      async () => (await navigator.serviceWorker.getRegistration())?.active?.state === 'activated'
    )
  )
  return page
}

export async function shows(page: Page, expected: RegExp): Promise<void> {
  const text = (): Promise<string> => page.locator('body').innerText()
  await poll(String(expected), async () => expected.test(await text())).catch(
    async (cause: unknown) => {
      throw new Error(`The page shows: ${await text()}`, { cause })
    }
  )
}

export async function quit(page: Page): Promise<void> {
  await page.context().browser()?.close()
}
