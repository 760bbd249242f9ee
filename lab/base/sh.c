/* `sh` of the images of Kubernetes' tests: busybox's shell, and bash where the environment has a name such as data-1.
   Kubernetes allows such names and tests them; Debian's busybox drops them. bash keeps them, but says other things of a failure. */
#include <ctype.h>
#include <unistd.h>

extern char **environ;

int main(int, char **words) {
  for (char **entry = environ; *entry; entry++)
    for (char *letter = *entry; *letter && *letter != '='; letter++)
      if (!isalnum((unsigned char)*letter) && *letter != '_') {
        execv("/bin/bash", words);
        return 126;
      }
  execv("/bin/busybox", words);
  return 126;
}
