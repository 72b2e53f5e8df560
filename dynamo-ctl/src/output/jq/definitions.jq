# What jq has and the libraries of jaq leave to its program.

# Unlike jq's, it escapes formulas, as `dynamo_types::spreadsheet` does.
def @csv: [.[] | if isstring then "\"" + (if test("^'* *[-=+@\t\r\n＝＋－＠]") then "'" else "" end) + gsub("\""; "\"\"") + "\""
  elif . == null then "" elif isarray or isobject then error("not valid in a csv row") else tostring end] | join(",");
def @tsv: [.[] | if isstring
    then gsub("\\\\"; "\\\\") | gsub("\t"; "\\t") | gsub("\n"; "\\n") | gsub("\r"; "\\r")
  elif . == null then "" elif isarray or isobject then error("not valid in a tsv row") else tostring end] | join("\t");

# There is one input, and the filter has it.
def input: error("No more inputs");
def inputs: empty;

def toarray: if isarray then . else [.] end;
def IN(s): any(s == .; .);
def IN(src; s): any(src == s; .);
def INDEX(stream; f): reduce stream as $row ({}; .[$row | f | tostring] = $row);
def INDEX(f): INDEX(.[]; f);

def tostream:
  def events($path):
    if (isarray or isobject) and length > 0 then
      (keys_unsorted | .[-1]) as $last
      | (keys_unsorted[] as $key | .[$key] | events($path + [$key])), [$path + [$last]]
    else [$path, .] end;
  events([]);
