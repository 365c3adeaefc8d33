/** A folder for an app that a guide prints, without the wait for `npm install`. */
import { mkdirSync, readdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { projectFolder } from './project.ts'

/** Gives the folder the packages of this checkout, as `npm install` would leave them. */
export function linkPackages(folder: string): void {
  const [from, to] = [join(projectFolder, 'node_modules'), join(folder, 'node_modules')]
  mkdirSync(join(to, '.bin'), { recursive: true })
  for (const name of readdirSync(from).filter(each => !each.startsWith('.')))
    symlinkSync(join(from, name), join(to, name))
  symlinkSync(projectFolder, join(to, 'dynamesh'))
  symlinkSync(join(from, 'vite/bin/vite.js'), join(to, '.bin/vite'))
  writeFileSync(join(folder, 'package.json'), '{ "type": "module" }')
}
