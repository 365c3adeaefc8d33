/** A number of things as people write it: `1 key`, `2 keys`. */
export function counted(number: number, one: string, many = `${one}s`): string {
  return `${number} ${number === 1 ? one : many}`
}
