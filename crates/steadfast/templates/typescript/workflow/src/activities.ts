export async function say(text: string): Promise<void> {
  console.log(text);
}
