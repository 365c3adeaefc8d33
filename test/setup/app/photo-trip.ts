/** What a page of any framework does to show that uploads and downloads pass through its route. */

/** The source of a function that takes a session, and resolves to the path of an uploaded photo. */
export const uploadSource = `async session => {
  const bytes = new Uint8Array(12_000_000).map((_, index) => index % 251)
  const { path } = await session.files.add('chores', new Blob([bytes], { type: 'image/png' }))
  await new Promise(resolve => session.sync().subscribe(state => state === 'on the server' && resolve(null)))
  return path
}`

/** Runs in the page, and says what the server has of that photo. */
export async function servedPhoto(path: string): Promise<readonly unknown[]> {
  const url = `/mesh/files/${path}`
  const whole = new Uint8Array(await (await fetch(url)).arrayBuffer())
  const part = await fetch(url, { headers: { range: 'bytes=252-253' } })
  return [
    whole.length,
    whole.every((byte, index) => byte === index % 251),
    part.status,
    ...new Uint8Array(await part.arrayBuffer())
  ]
}

export const wholePhoto: readonly unknown[] = [12_000_000, true, 206, 1, 2]
