/**
 * Merges the *folders* of a group, which say what apps of an origin show it
 * (`groups/browser/device/app-folders.ts`). A merge never hides a group from an app.
 */
export const foldersMax = 256

type Folders = readonly string[] | undefined

/** A group without folders shows in all apps, and so does its merge with any other. */
export function foldersOfBoth(one: Folders, other: Folders): Folders {
  return one && other && [...new Set([...one, ...other])].slice(0, foldersMax)
}
