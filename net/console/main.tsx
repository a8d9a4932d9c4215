/// <reference lib="dom" />
import { render } from "preact";
import { App } from "./app.tsx";
import { followNewMembers } from "./frame/new_members.ts";
import { ignoreRepeatedInput } from "./frame/repeated_input.ts";
import "./style.css";

followNewMembers();
ignoreRepeatedInput();
const place = document.getElementById("app");
if (place !== null) render(<App />, place);
