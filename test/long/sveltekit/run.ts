/**
 * `npm run long -- sveltekit`: follows `web/examples/server-rendering/README.md` with
 * SvelteKit, in Chromium. It installs SvelteKit from the npm registry into a temporary folder, and
 * uses loopback only.
 */
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { RequestHandler } from 'express'
import { chromium } from 'playwright'
import { Shell } from '../../setup/followed-page.ts'
import { installProject } from '../../setup/installed.ts'
import { launchOptions } from '../../setup/launch.ts'
import { renderedSite } from '../../setup/app/rendered-site.ts'
import { renderedStory } from '../../setup/app/rendered-story.ts'
import { tryMountedServer } from './mounted-server.ts'

const packages =
  '@sveltejs/kit@3 @sveltejs/adapter-node@6 @sveltejs/vite-plugin-svelte@7 svelte@5 vite@8'
const config = `import adapter from '@sveltejs/adapter-node'
import { sveltekit } from '@sveltejs/kit/vite'
export default { plugins: [sveltekit({ adapter: adapter({ precompress: false }) })] }`

const project = installProject()
const site = await renderedSite()
const at = (path: string): string => join(project.folder, path)
try {
  site.saveGuide(at('src/routes'))
  mkdirSync(at('src/lib/server'), { recursive: true })
  writeFileSync(at('src/lib/server/mesh.js'), 'export const mesh = () => globalThis.renderedSite')
  writeFileSync(at('vite.config.js'), config)
  writeFileSync(
    at('src/app.html'),
    '<!doctype html><head><meta charset="utf-8">%sveltekit.head%</head><body><div>%sveltekit.body%</div></body>'
  )
  await new Shell(project.folder, `npm install --save-dev ${packages}`).succeeds()
  await new Shell(project.folder, 'npm pkg set type=module; npx vite build').succeeds()
  const built = (await import(pathToFileURL(at('build/handler.js')).href)) as {
    handler: RequestHandler
  }
  site.serve(built.handler)

  await using browser = await chromium.launch(launchOptions())
  for (const [title, step] of Object.entries(await renderedStory(site, browser))) {
    await step()
    console.log(`ok: ${title}`)
  }
  await tryMountedServer(project.folder, browser)
} finally {
  await site.close()
  project.dispose()
}
