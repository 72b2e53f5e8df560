"""Packs the machine's root file system: BusyBox, kernel modules, our programs and their certificates."""

import lzma
import re
import shutil
import stat
import subprocess
from collections.abc import Iterator, Mapping
from pathlib import Path

from errors import RigError

MODULES = ("virtio_pci", "virtio_blk", "virtio_net", "crc32c_generic")
MOUNT_POINTS = {"proc", "sys", "dev", "tmp", "data"}


def pack(
    archive: Path, kernel: Path, file_system: str, programs: Mapping[str, Path], files: Mapping[str, bytes]
) -> None:
    """`kernel` is an unpacked Debian package. The keys of both mappings are paths in the machine."""
    busybox = shutil.which("busybox")
    if not busybox:
        raise RigError("busybox not found; install busybox-static")
    contents = dict(files)
    for name, program in {**programs, "bin/busybox": Path(busybox)}.items():
        contents[name] = program.read_bytes()
        libraries = subprocess.run(["ldd", program], capture_output=True, text=True, check=False).stdout
        # The machine lacks the host's search path, so libraries go to /lib. Only the loader keeps its path.
        for library, path in re.findall(r"(?:(\S+) => )?/(\S+) \(", libraries):
            contents[f"lib/{library}" if library else path] = Path("/", path).read_bytes()
    available = {path.name.split(".")[0]: path for path in kernel.glob("**/modules/**/*.ko*")}
    modules = (module for name in (*MODULES, file_system) for module in with_dependencies(name, available))
    for number, module in enumerate(modules):
        contents[f"modules/{number:02}.ko"] = module
    write_cpio(archive, contents)


def with_dependencies(name: str, available: dict[str, Path]) -> Iterator[bytes]:
    """Yields modules in the order of loading. One that is not available is built in, or was yielded before."""
    path = available.pop(name, None)
    if not path:
        return
    module = lzma.decompress(path.read_bytes()) if path.suffix == ".xz" else path.read_bytes()
    for needed in re.findall(rb"\0depends=([^\0]*)", module)[0].decode().split(","):
        yield from with_dependencies(needed, available)
    yield module


def write_cpio(archive: Path, contents: Mapping[str, bytes]) -> None:
    directories = {str(parent) for name in contents for parent in Path(name).parents} | MOUNT_POINTS
    entries = [(name, stat.S_IFDIR | 0o700, b"") for name in sorted(directories)]
    entries += [(name, stat.S_IFREG | 0o700, data) for name, data in contents.items()]
    entries.append(("TRAILER!!!", 0, b""))
    with archive.open("wb") as file:
        for inode, (name, mode, data) in enumerate(entries, 1):
            fields = (inode, mode, 0, 0, 1, 0, len(data), 0, 0, 0, 0, len(name) + 1, 0)
            header = "070701" + "".join(f"{field:08x}" for field in fields) + name + "\0"
            for part in header.encode(), data:
                file.write(part + bytes(-len(part) % 4))
