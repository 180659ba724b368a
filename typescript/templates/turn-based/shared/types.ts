// What the match and its clients say to each other, besides the state.

export interface Types {
  input: { line: number };
  data: { winners: string[] } | { refused: string };
}
