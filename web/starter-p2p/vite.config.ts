/** Builds the static site into `dist/`. In development and in a preview, it also runs a relay. */
import { hash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import type { Server } from 'node:http'
import { resolve } from 'node:path'
import process from 'node:process'
import react from '@vitejs/plugin-react'
import { startRelay, type Relay } from 'dynamesh/relay'
import { defineConfig, loadEnv, type HttpServer, type Plugin } from 'vite'
import { VitePWA } from 'vite-plugin-pwa'

/** Serves a relay at `/relay`, on the port of the page. */
function localRelay(): Plugin {
  let relay: Promise<Relay> | undefined
  // When Vite restarts, its new server listens only after the old one has given the folder up.
  const serve = (server: HttpServer | null, storage: string) =>
    void server?.once('listening', () => {
      // A preview counts as production, where a relay in a container would ask for a volume.
      process.env['DYNAMESH_START_ANEW'] = new Date().toISOString().slice(0, 10)
      const mailboxes = { storage, files: true, push: true }
      relay = startRelay({ server: server as Server, path: '/relay', mailboxes })
    })
  return {
    name: 'local-relay',
    configureServer: ({ httpServer }) => serve(httpServer, 'relay-data/dev'),
    configurePreviewServer: ({ httpServer }) => serve(httpServer, 'relay-data/preview'),
    closeBundle: async () => (await relay)?.stop()
  }
}

/** Any script of the page could read the lists' secrets, so the built page runs only its own. */
function contentSecurityPolicy(env: Record<string, string>): Plugin {
  const urls = [env['VITE_RELAY'], env['VITE_OLD_RELAY']]
  const relays = urls.flatMap(url => (url ? new URL(url).origin : [])).join(' ')
  const content = [
    "default-src 'self'",
    `connect-src 'self' ${relays} ${relays.replaceAll(/(^| )http/g, '$1ws')}`,
    "img-src 'self' data: blob:",
    "worker-src 'self' blob:",
    "base-uri 'none'"
  ].join('; ')
  const attrs = { 'http-equiv': 'Content-Security-Policy', content }
  return { name: 'csp', apply: 'build', transformIndexHtml: () => [{ tag: 'meta', attrs }] }
}

/**
 * During an upload, a host may answer with an old file, or with `index.html` for a missing script.
 * The service worker must keep neither, so it gets each file's hash. Some hosts rewrite HTML, which
 * would never match a hash, so the worker gets the text of a page instead.
 */
function pinContent<Entry extends { url: string }>(entry: Entry) {
  const content = readFileSync(resolve(outDir, entry.url))
  if (entry.url.endsWith('.html')) return { ...entry, html: content.toString() }
  return { ...entry, integrity: `sha256-${hash('sha256', content, 'base64')}` }
}

let outDir = 'dist'
const findOutDir: Plugin = {
  name: 'find-out-dir',
  configResolved: ({ root, build }) => void (outDir = resolve(root, build.outDir))
}

/** The manifest makes the app installable, and the service worker opens it offline. */
const installable = VitePWA({
  strategies: 'injectManifest', // a generated worker does not refill a cache that was emptied
  srcDir: 'src',
  filename: 'sw.ts',
  injectRegister: false,
  injectManifest: {
    globPatterns: ['**/*.{html,js,css,svg,woff2}'],
    manifestTransforms: [entries => ({ manifest: entries.map(pinContent) })],
    rollupFormat: 'iife'
  },
  manifest: {
    name: 'my-app',
    description: 'Lists that you share by a link.',
    theme_color: '#f6f4ef',
    background_color: '#f6f4ef',
    icons: [
      { src: 'icon.png', sizes: '512x512', type: 'image/png' },
      { src: 'icon.png', sizes: '512x512', type: 'image/png', purpose: 'maskable' }
    ]
  }
})

export default defineConfig(({ mode }) => ({
  base: './', // the site works in any folder of a host
  plugins: [
    react(),
    localRelay(),
    findOutDir,
    installable,
    contentSecurityPolicy(loadEnv(mode, '.'))
  ],
  // A browser keeps its lists by port, so another port would show none of them.
  server: { strictPort: true, watch: { ignored: ['**/relay-data/**'] } },
  preview: { strictPort: true },
  build: { chunkSizeWarningLimit: 1200 } // the network code is large, and loads only when it is needed
}))
