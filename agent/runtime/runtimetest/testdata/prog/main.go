// Command prog runs in the tasks of the conformance suite. Each argument is one step,
// VERB or VERB=ARGUMENT.
package main

import (
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

func main() {
	for _, step := range os.Args[1:] {
		verb, arg, _ := strings.Cut(step, "=")
		switch verb {
		case "out":
			fmt.Println(arg)
		case "err":
			fmt.Fprintln(os.Stderr, arg)
		case "exit":
			n, _ := strconv.Atoi(arg)
			os.Exit(n)
		case "env":
			fmt.Println(os.Getenv(arg))
		case "cat":
			text, err := os.ReadFile(arg)
			must(err)
			fmt.Println(string(text))
		case "write":
			must(os.WriteFile(arg, []byte("kept"), 0o644))
		case "stat":
			var st syscall.Stat_t
			must(syscall.Stat(arg, &st))
			var fs syscall.Statfs_t
			must(syscall.Statfs(arg, &fs))
			fmt.Printf("mode=%o uid=%d fs=%x\n", st.Mode&0o777, st.Uid, fs.Type)
		case "who":
			dir, err := os.Getwd()
			must(err)
			fmt.Printf("uid=%d gid=%d dir=%s\n", os.Getuid(), os.Getgid(), dir)
		case "alloc":
			n, _ := strconv.Atoi(arg)
			block := make([]byte, n<<20)
			for i := 0; i < len(block); i += 4096 {
				block[i] = 1
			}
			fmt.Println("allocated", len(block))
		case "daemon": // an orphan in another session
			cmd := exec.Command("/proc/self/exe", "fork="+arg)
			cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
			must(cmd.Run())
		case "fork":
			cmd := exec.Command("/proc/self/exe", "deaf", "write="+arg, "wait")
			cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
			must(cmd.Start())
		case "linger": // a background process that keeps the output open
			cmd := exec.Command("/proc/self/exe", "deaf", "write="+arg, "wait")
			cmd.Stdout = os.Stdout
			must(cmd.Start())
		case "run": // a child, as a shell runs a command
			must(exec.Command("/proc/self/exe", "deaf", "write="+arg, "wait").Run())
		case "tick": // appends to a file forever
			f, err := os.OpenFile(arg, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
			for ; err == nil; time.Sleep(time.Millisecond) {
				_, err = f.WriteString(".")
			}
			must(err)
		case "ticker": // the same in an orphan, in another session and without the environment
			must(exec.Command("/proc/self/exe", "detach="+arg).Run())
		case "detach":
			cmd := exec.Command("/proc/self/exe", "tick="+arg)
			cmd.Env, cmd.SysProcAttr = []string{}, &syscall.SysProcAttr{Setsid: true}
			must(cmd.Start())
		case "listen":
			l, err := net.Listen("tcp", arg)
			must(err)
			go func() {
				for {
					if c, err := l.Accept(); err == nil {
						_ = c.Close()
					}
				}
			}()
		case "dial":
			c, err := net.DialTimeout("tcp", arg, 10*time.Second)
			must(err)
			_ = c.Close()
		case "copy": // standard input
			_, err := io.Copy(os.Stdout, os.Stdin)
			must(err)
		case "size": // of the terminal, after each signal until it is ARG
			changed := make(chan os.Signal, 8)
			signal.Notify(changed, syscall.SIGWINCH)
			for is := ""; is != arg; {
				w, err := unix.IoctlGetWinsize(0, unix.TIOCGWINSZ)
				must(err)
				if is = fmt.Sprintf("%dx%d", w.Col, w.Row); is != arg {
					fmt.Println(is)
					<-changed
				}
			}
			fmt.Println(arg)
		case "hup": // waits for it, as a shell would
			if signal.Ignored(syscall.SIGHUP) {
				must(fmt.Errorf("%s is ignored from the start", syscall.SIGHUP))
			}
			c := make(chan os.Signal, 1)
			signal.Notify(c, syscall.SIGHUP)
			fmt.Println("ready")
			<-c
		case "term": // waits for it, and goes on
			c := make(chan os.Signal, 1)
			signal.Notify(c, syscall.SIGTERM)
			fmt.Println("ready")
			<-c
		case "deaf":
			signal.Ignore(syscall.SIGTERM, syscall.SIGINT)
		case "count":
			n, _ := strconv.Atoi(arg)
			for i := range n {
				fmt.Println("line", i)
			}
		case "wait":
			if signal.Ignored(syscall.SIGTERM) {
				time.Sleep(time.Hour)
			}
			c := make(chan os.Signal, 1)
			signal.Notify(c, syscall.SIGTERM, syscall.SIGUSR1)
			fmt.Println("ready")
			fmt.Println("bye", <-c)
			os.Exit(7)
		default:
			must(fmt.Errorf("unknown step %q", step))
		}
	}
}

func must(err error) {
	if err != nil {
		_, _ = io.WriteString(os.Stderr, err.Error()+"\n")
		os.Exit(99)
	}
}
